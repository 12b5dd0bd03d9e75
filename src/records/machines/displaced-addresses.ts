/** The private addresses of network interfaces whose derived address was taken. The first collision creates the table. */

import type { DatabaseSync } from 'node:sqlite'
import { hasTable, statement } from '../../system/files/sqlite-statements.ts'
import type { ControlStore } from '../clusters/control-store.ts'

/** Addresses by resource id and subnet. */
export type DisplacedAddresses = ReadonlyMap<string, string>

export function readDisplacedAddresses(database: DatabaseSync): DisplacedAddresses {
  if (!hasTable(database, 'displaced_address')) return new Map()
  const rows = statement(database, 'SELECT interface, address FROM displaced_address').all()
  return new Map(rows.map((row) => [String(row.interface), String(row.address)]))
}

export function saveDisplacedAddresses(store: ControlStore, addresses: DisplacedAddresses): void {
  const { database } = store
  store.transaction(() => {
    database.exec(`
      CREATE TABLE IF NOT EXISTS displaced_address (interface TEXT PRIMARY KEY, address TEXT NOT NULL) STRICT, WITHOUT ROWID;
      DELETE FROM displaced_address`)
    for (const row of addresses) statement(database, 'INSERT INTO displaced_address VALUES (?, ?)').run(...row)
  })
}
