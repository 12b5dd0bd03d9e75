/** The regions that this one is paired with, and its own end of the links. A region that was never paired has no tables. */
import type { DatabaseSync } from 'node:sqlite'
import { isFullPair, type LinkAddress, type PairedRegion } from '../../link/interface/paired-region.ts'
import type { Certified } from '../../system/crypto/certificates.ts'
import { hasTable, statement } from '../../system/files/sqlite-statements.ts'

/** Created by the first `region invite` or `region join`. */
export interface LinkSettings {
  /** The key is sealed. */
  readonly authority: Certified
  /** Where a single host listens. With several, the active manager listens on this port of its host's address. */
  readonly listen: LinkAddress
  /** The address of a proxy or router to which other regions connect instead. */
  readonly advertised: LinkAddress | null
  /** Times of expiry by the hash of the secret, which has the prefix `witness:` for that role. */
  readonly invitations: Readonly<Record<string, number>>
}

function readRecords<T>(database: DatabaseSync, table: string): T[] {
  if (!hasTable(database, table)) return []
  return statement(database, `SELECT record FROM ${table} ORDER BY name`)
    .all()
    .map(({ record }) => JSON.parse(String(record)) as T)
}

function putRecord(database: DatabaseSync, table: string, name: string, record: object): void {
  // Earlier versions expect the first two tables together.
  if (!hasTable(database, table))
    for (const each of ['link_settings', 'paired_region', table])
      database.exec(
        `CREATE TABLE IF NOT EXISTS ${each} (name TEXT PRIMARY KEY, record TEXT NOT NULL) STRICT, WITHOUT ROWID`,
      )
  database
    .prepare(`INSERT INTO ${table} VALUES (?1, ?2) ON CONFLICT (name) DO UPDATE SET record = ?2`)
    .run(name, JSON.stringify(record))
}

function removeRecord(database: DatabaseSync, table: string, name: string): void {
  if (hasTable(database, table)) database.prepare(`DELETE FROM ${table} WHERE name = ?`).run(name)
}

export const linkSettings = (database: DatabaseSync): LinkSettings | undefined =>
  readRecords<LinkSettings>(database, 'link_settings')[0]
export const putLinkSettings = (database: DatabaseSync, settings: LinkSettings): void =>
  putRecord(database, 'link_settings', 'own', settings)

/** Limits have their own table: a manager of an earlier version drops the fields of a paired region that it does not know. */
const LIMITS = 'pairing_limit'

/** Sorted by name. */
export function pairedRegions(database: DatabaseSync): PairedRegion[] {
  const limits = readRecords<Pick<PairedRegion, 'name' | 'role'>>(database, LIMITS)
  const regions = readRecords<PairedRegion>(database, 'paired_region')
  return regions.map((region) => ({ ...region, ...limits.find(({ name }) => name === region.name) }))
}

/** The regions that can share global clusters with this one. */
export const fullPairs = (database: DatabaseSync): PairedRegion[] => pairedRegions(database).filter(isFullPair)

/** The limit is written first and removed last, so that a crash cannot lift it. */
export function putPairedRegion(database: DatabaseSync, { role = 'full', ...region }: PairedRegion): void {
  const { name } = region
  if (role !== 'full') putRecord(database, LIMITS, name, { name, role })
  putRecord(database, 'paired_region', name, region)
  if (role === 'full') removeRecord(database, LIMITS, name)
}

export function removePairedRegion(database: DatabaseSync, name: string): void {
  for (const table of ['paired_region', LIMITS]) removeRecord(database, table, name)
}
