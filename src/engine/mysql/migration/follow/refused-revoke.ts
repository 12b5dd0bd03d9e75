/**
 * Applies a replicated `REVOKE` that the applier of an import cannot. The applier has the master user's partial revokes, for which
 * MySQL refuses most of `REVOKE ... ON *.*`, and an import leaves some grants out. The statement can only remove privileges, so the
 * administrator runs it, for all but the service's accounts.
 */
import { type AccountName, accountText } from '../../accounts/account-state.ts'
import { CONNECTION_ADMIN, SUSPENDED_CONNECTION_ADMIN } from '../../accounts/connection-admin.ts'
import { identifier, literal } from '../../sql/quoting.ts'
import { MysqlError } from '../../sql/session.ts'
import { DEFAULT_QUOTING } from '../../wire/lexer.ts'
import type { FilePosition } from '../catalog/log-position.ts'
import { StatementEditor } from '../catalog/statement-editor.ts'
import { type Session, unlessError } from '../connection/session.ts'
import { isServiceUser } from '../load/account-statements.ts'
import type { ReplicaChannel } from './replica-channel.ts'

/** No such grant on a database, a table or a routine, and no such account. */
export const NO_SUCH_GRANT = [1141, 1147, 1403, 1269]
/** Missing privileges for a database, a statement, a table, a column, an operation and a routine, and a partial revoke. */
const DENIALS = [1044, 1045, 1142, 1143, 1227, 1370, 3879]
/** MySQL cuts a message at 1,024 bytes. */
const MESSAGE_BYTES_MAX = 1020
const FAILURE =
  /^Worker \d+ failed executing transaction '([\w:-]+)' at \w+ log (\S*), end_log_pos (\d+); .*?' on query\. Default database: '(.*?)'\. Query: '(.*?)'?$/s
/** Limits the size of a result. */
const EVENTS_PER_QUERY = 1000
/** The offset of a binary log's first event. */
const LOG_START = 4

/** @returns a statement for each account that is not the service's; undefined unless it is a `REVOKE` from named accounts */
function revokesOf(sql: string, release: number): Buffer[] | undefined {
  const editor = new StatementEditor(Buffer.from(sql).toString('latin1'), DEFAULT_QUOTING, release)
  const { words } = editor
  const fromAt = words.lastIndexOf('FROM')
  if (words[0] !== 'REVOKE' || fromAt < 0 || words.indexOf('FROM') < fromAt) return undefined
  if (words.includes('CURRENT_USER')) return undefined
  const at = words.indexOf(CONNECTION_ADMIN)
  if (at >= 0 && at < words.indexOf('ON')) editor.surround(at, at, '', `, ${SUSPENDED_CONNECTION_ADMIN}`)
  const end = words.indexOf('IGNORE', fromAt) < 0 ? words.length : words.indexOf('IGNORE', fromAt)
  const accounts: AccountName[] = []
  for (let first = fromAt + 1, next = first; first < end; first = next + 1) {
    next = words.includes(',', first) ? words.indexOf(',', first) : end
    // An unquoted host has several tokens.
    const host = words.slice(first + 2, next).map((_, i) => editor.valueAt(first + 2 + i))
    if (next > first + 1 && words[first + 1] !== '@') return undefined
    accounts.push({ user: editor.valueAt(first), host: next > first + 1 ? host.join('') : '%' })
  }
  const head = Buffer.from(`${editor.text(0, fromAt)} `, 'latin1')
  return accounts
    .filter(({ user }) => !isServiceUser(user.trim()))
    .map((account) => Buffer.concat([head, Buffer.from(accountText(account))]))
}

/**
 * Reads the statement at which the applier has stopped from the source's binary log.
 * @returns an empty text unless it has this beginning, as another server may have replaced the source
 */
async function readStatement(
  replica: ReplicaChannel,
  source: Session,
  end: FilePosition,
  beginning: string,
): Promise<string> {
  const status = await replica.status()
  let offset = status?.Relay_Source_Log_File === end.file ? Number(status.Exec_Source_Log_Pos) : LOG_START
  while (offset < end.offset) {
    const events = await source.query(
      `SHOW BINLOG EVENTS IN ${literal(end.file)} FROM ${offset} LIMIT ${EVENTS_PER_QUERY}`,
    )
    const sql = events
      .find((each) => Number(each.End_log_pos) === end.offset)
      ?.Info?.replace(/^use `(?:[^`]|``)+`; /, '')
    // The cut can split a character.
    if (sql?.startsWith(beginning.slice(0, -3))) return sql
    const next = Number(events.at(-1)?.End_log_pos)
    offset = next > offset ? next : end.offset
  }
  return ''
}

/**
 * @param error the first of a stopped applier. A worker reports it only after all earlier transactions have ended.
 * @returns whether the channel can be restarted
 */
export async function applyRefusedRevoke(
  replica: ReplicaChannel,
  source: Session,
  { number, message }: { readonly number: number; readonly message: string },
): Promise<boolean> {
  const { session } = replica
  if (![...NO_SUCH_GRANT, ...DENIALS].includes(number)) return false
  const [, gtid = '', file = '', offset, database, quoted = ''] = FAILURE.exec(message) ?? []
  if (!/\bREVOKE\b/i.test(quoted)) return false
  const end = { file, offset: Number(offset) }
  try {
    const sql =
      Buffer.byteLength(message) > MESSAGE_BYTES_MAX ? await readStatement(replica, source, end, quoted) : quoted
    const statements = revokesOf(sql, session.release)
    if (statements === undefined) return false
    if (database) await session.run(`USE ${identifier(database)}`)
    for (const statement of statements) await unlessError(NO_SUCH_GRANT, session.run(statement))
  } catch (error) {
    if (error instanceof MysqlError) return false
    throw error
  }
  await replica.skip(gtid, end)
  return true
}
