/** The definitions of all tables of a server. */

import { createHash } from 'node:crypto'
import { readSql } from '../../../system/files/sql-file.ts'
import type { StateServer } from '../../interface/table-changes.ts'
import { withSession } from '../sql/session.ts'

const SESSION_MS_MAX = 60_000

const systemSchemas = { sql: "'mysql', 'sys', 'performance_schema', 'information_schema'" }
const PARTS = readSql(import.meta.dirname, 'table-definitions.sql', { systemSchemas }).split(';')

/** @returns by `database/table`: the same text for the same definition */
export async function readDefinitions({ runFolder }: StateServer): Promise<ReadonlyMap<string, string>> {
  const parts = new Map<string, string[]>()
  await withSession(runFolder, SESSION_MS_MAX, async (query) => {
    for (const select of PARTS)
      for (const { s, t, part } of await query(select)) {
        const key = `${s}/${t}`
        const known = parts.get(key)
        if (known === undefined) parts.set(key, [`${part}`])
        else known.push(`${part}`)
      }
  })
  return new Map(
    [...parts].map(([key, each]) => [key, createHash('sha256').update(JSON.stringify(each.sort())).digest('hex')]),
  )
}
