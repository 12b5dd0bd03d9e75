/** Finds tables whose files consist mostly of free extents. */
import {
  type AdvisorAddress,
  type BloatedTable,
  WASTED_BYTES_MIN,
  WASTED_SHARE_MIN,
} from '../../interface/database-advisor.ts'
import { identifier, literal } from '../sql/quoting.ts'
import { withSession } from '../sql/session.ts'

const ANSWER_MS_MAX = 30_000
/** Asking for the free space of a table opens it. */
const TABLES_MAX = 100
/** InnoDB extends a file in steps of this size, so a table that was just rewritten may have this much free. */
const RESERVE_BYTES = 4 << 20

/** The free space of a shared tablespace belongs to no table, so only tables with one file of their own count. */
const FILES = `SELECT name, file_size AS bytes FROM information_schema.innodb_tablespaces
  WHERE space_type = 'Single' AND file_size >= ${WASTED_BYTES_MIN} AND name NOT LIKE '%#p#%' AND name NOT LIKE 'mysql/%'
  ORDER BY file_size DESC LIMIT ${TABLES_MAX}`

const IMPACT = 'OPTIMIZE TABLE writes a copy of the table while it stays in use. Without it, new rows reuse the space.'

export const findBloat = ({ runFolder }: AdvisorAddress): Promise<BloatedTable[]> =>
  withSession(runFolder, ANSWER_MS_MAX, async (query) => {
    const found: BloatedTable[] = []
    // Otherwise the figures are up to a day old. A table that is being altered is not worth a long wait.
    await query('SET SESSION information_schema_stats_expiry = 0, SESSION lock_wait_timeout = 1')
    for (const file of await query(FILES)) {
      const [, database = '', name = ''] = /^([^/]*)\/(.*)$/s.exec(file.name ?? '') ?? []
      const [row] = await query(`SELECT data_free AS free FROM information_schema.tables
        WHERE table_schema = ${literal(database)} AND table_name = ${literal(name)}`)
      const [bytes, wastedBytes] = [Number(file.bytes), Number(row?.free ?? 0) - RESERVE_BYTES]
      if (wastedBytes < Math.max(WASTED_BYTES_MIN, bytes * WASTED_SHARE_MIN)) continue
      const table = `${identifier(database)}.${identifier(name)}`
      const remedy = { statement: `OPTIMIZE TABLE ${table};`, impact: IMPACT }
      found.push({ database, table, bytes, wastedBytes, basis: 'as free extents in its file', remedy })
    }
    return found
  })
