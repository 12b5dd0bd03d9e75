/** Checks all InnoDB tables of a disposable server with `CHECK TABLE`, which reads every page of every index. */
import { messageOf } from '../../../system/user-error.ts'
import { FINDINGS_MAX, type IntegrityReport, VERIFICATION_MS_MAX } from '../../interface/integrity-check.ts'
import { identifier } from '../sql/quoting.ts'
import { type Query, withSession } from '../sql/session.ts'

/** Tables of other storage engines, such as the CSV logs, are not crash-safe, and a restored server recovers as after a crash. */
const TABLES = `
  SELECT table_schema AS \`schema\`, table_name AS name FROM information_schema.tables
  WHERE table_type = 'BASE TABLE' AND engine = 'InnoDB' ORDER BY table_schema, table_name`

async function findDamage(query: Query, table: string): Promise<string | undefined> {
  const rows = await query(`CHECK TABLE ${table}`)
  const isIntact = rows.at(-1)?.Msg_text === 'OK' && rows.every(({ Msg_type }) => Msg_type?.toLowerCase() !== 'error')
  return isIntact ? undefined : rows.map(({ Msg_text }) => Msg_text).join('; ')
}

/** @throws Error if the tables cannot be listed */
export const checkIntegrity = (runFolder: string): Promise<IntegrityReport> =>
  withSession(runFolder, VERIFICATION_MS_MAX, async (query) => {
    const problems: string[] = []
    let tables = 0
    for (const { schema, name } of await query(TABLES)) {
      const table = `${identifier(schema ?? '')}.${identifier(name ?? '')}`
      tables++
      try {
        const damage = await findDamage(query, table)
        if (damage !== undefined) problems.push(`table ${table}: ${damage}`)
      } catch (error) {
        // InnoDB stops the server when it reads a corrupt page.
        return { tables, problems: [...problems, `table ${table}: the check was aborted: ${messageOf(error)}`] }
      }
      if (problems.length >= FINDINGS_MAX) break
    }
    return { tables, problems }
  })
