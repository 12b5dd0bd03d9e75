/**
 * The hooks for statements that the server does not know. Their `quoting` changes with the session's `sql_mode`.
 *
 * Hot path of `npm run bench -- mysql-proxy`: each sees every command, and lexes it only if it contains a keyword.
 */
import type { CommandHook } from '../../interface/wire-protocol.ts'
import { mapColumns } from '../wire/exchange.ts'
import type { Quoting } from '../wire/lexer.ts'
import { COMMAND, type Command, packet, renameColumn, replaceText } from '../wire/messages.ts'
import { injectFault } from './fault-commands.ts'
import type { RegionCalls } from './region-calls.ts'
import { runS3Statement, type S3Dependencies } from './s3-commands.ts'
import { respondWith, SessionCommands } from './session-commands.ts'
import { refusal, syntaxError } from './statement-errors.ts'
import { accountStatementProblem } from './statements/account-statement.ts'
import { mayBeAuroraStatement, parseAuroraStatement } from './statements/aurora-statement.ts'
import { earlierColumnName, translateRemovedSyntax } from './statements/removed-syntax.ts'
import { parseS3Statement } from './statements/s3-statement.ts'
import { parseTokenStatement } from './statements/token-statement.ts'
import type { TokenLogins } from './token-logins.ts'

/** Longer statements are passed on unread, as lexing takes some milliseconds for each ten kibibytes. */
export const STATEMENT_BYTES_MAX = 1 << 18
/** Statements about the cluster or accounts, and those that are translated, are short. */
const AURORA_STATEMENT_BYTES_MAX = 4096

/** The facts of a session that its handshake has settled. */
export interface SessionFacts {
  readonly capabilities: number
  readonly connectionId: number
  /** The release series of the server, such as 9.7. */
  readonly series: number
}

/** Handles Aurora's statements about the cluster and its accounts, and translates removed syntax. */
export const auroraHook =
  ({ capabilities, series }: SessionFacts, region: RegionCalls, quoting: Quoting): CommandHook<Command> =>
  ({ type, length, text }) => {
    if (text === undefined || length >= AURORA_STATEMENT_BYTES_MAX) return undefined
    const isPrepared = type === COMMAND.prepare
    const problem = accountStatementProblem(text, quoting)
    if (problem !== undefined) return respondWith(capabilities, () => refusal(problem))
    const aurora = mayBeAuroraStatement(text) ? parseAuroraStatement(text, quoting) : undefined
    if (aurora?.kind === 'invalid') return respondWith(capabilities, () => syntaxError(aurora.problem))
    if (aurora?.kind === 'fault')
      return isPrepared ? undefined : respondWith(capabilities, (session) => injectFault(session, aurora.fault, region))
    const translated = translateRemovedSyntax(aurora?.statement ?? text, series)
    const statement = (translated ?? aurora)?.statement
    // A prepared statement has its columns in later responses.
    if (statement === undefined || (isPrepared && translated?.renamesColumns)) return undefined
    const filter = translated?.renamesColumns
      ? mapColumns(capabilities, (definition) => renameColumn(definition, earlierColumnName))
      : undefined
    return (command, send) => send(replaceText(command, text, statement), filter)
  }

const queryText = ({ type, length, text }: Command): string =>
  type === COMMAND.query && length <= STATEMENT_BYTES_MAX ? (text ?? '') : ''

export const s3Hook =
  ({ capabilities, connectionId }: SessionFacts, s3: S3Dependencies, reported: Quoting): CommandHook<Command> =>
  (command) => {
    const text = queryText(command)
    if (!/s3/i.test(text)) return undefined
    if (![true, false].some((hasBackslashEscapes) => parseS3Statement(text, { hasBackslashEscapes }))) return undefined
    return async (original, send) => {
      const session = new SessionCommands(send, capabilities)
      const quoting = text.includes('\\') ? await session.quoting() : reported
      if (Buffer.isBuffer(quoting)) return packet(1, quoting)
      const statement = parseS3Statement(text, quoting)
      return statement ? packet(1, await runS3Statement(session, statement, connectionId, s3)) : send(original)
    }
  }

/** Handles `CREATE USER` and `ALTER USER` for accounts that log in with IAM tokens. */
export const tokenHook =
  (tokens: Pick<TokenLogins, 'authentication'>, quoting: Quoting): CommandHook<Command> =>
  (command) => {
    const text = queryText(command)
    const withAuthentication = parseTokenStatement(text, quoting)
    if (withAuthentication === undefined) return undefined
    return async (original, send) => {
      const authentication = await tokens.authentication()
      return send(
        authentication === undefined ? original : replaceText(original, text, withAuthentication(authentication)),
      )
    }
  }
