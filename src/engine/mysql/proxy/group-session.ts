/**
 * The hook for a session on a member of a multi-master cluster. It takes the DDL lock for statements that change the schema, holds
 * writes while another member has that lock, and translates errors.
 */
import { messageOf } from '../../../system/user-error.ts'
import type { CommandHook, SendCommand } from '../../interface/wire-protocol.ts'
import type { ResponseTracker } from '../wire/exchange.ts'
import type { Quoting } from '../wire/lexer.ts'
import {
  COMMAND,
  type Command,
  errorIn,
  PACKET_BYTES_MAX,
  packet,
  payloadOf,
  queryPacket,
  replaceText,
  sequenceOf,
} from '../wire/messages.ts'
import { CONFLICT, groupErrorOf, noDdlLock, SCHEMA_CONFLICT, UNSUITABLE_WRITE, unsupported } from './group-errors.ts'
import type { ReleaseDdlLock, SessionGate } from './group-gate.ts'
import type { SessionFacts } from './statement-hooks.ts'
import {
  effectOf,
  isBegin,
  isLikelyWrite,
  leavesTablesLocked,
  type StatementEffect,
  translateConsistency,
} from './statements/group-statement.ts'

interface Statement extends StatementEffect {
  readonly isBegin: boolean
  readonly leavesTablesLocked?: boolean | undefined
  isLikelyWrite(): boolean
}

/** A text that the proxy cannot read completely. */
const UNKNOWN: Statement = { changesSchema: true, calls: [], isBegin: false, isLikelyWrite: () => true }

const statementOf = (text: string, quoting: Quoting): Statement => ({
  ...effectOf(text, quoting),
  isBegin: isBegin(text),
  leavesTablesLocked: leavesTablesLocked(text),
  isLikelyWrite: () => isLikelyWrite(text),
})

const isError = (last: Buffer): boolean => errorIn(payloadOf(last)) !== undefined

/** @param responses describes the latest response of the session */
export function groupHook(
  { capabilities, connectionId }: SessionFacts,
  gate: SessionGate,
  responses: Pick<ResponseTracker, 'isInTransaction' | 'hasBackslashEscapes' | 'statementId'>,
): CommandHook<Command> {
  const prepared = new Map<number | undefined, Statement>()
  /** Whether the session may have locks, which the applier would wait for. */
  let hasLocks = false
  /** Whether it has run `LOCK TABLES`. The pause waits for its `UNLOCK TABLES`, so its writes must not wait for the pause. */
  let hasTableLocks = false

  /** @returns the payload for the client @throws Error if the outcome of a commit is unknown, which ends the session */
  async function translate(error: Buffer, send: SendCommand): Promise<Buffer> {
    const kind = groupErrorOf(error)
    switch (kind) {
      case 'conflict':
      case 'failed-commit':
        // A server that drops out of its group gives the same errors for commits that the others may have.
        if (!(await gate.isOnline())) throw new Error('the server has left its group')
        hasLocks = false
        return kind === 'conflict' ? CONFLICT : error
      case 'paused':
        if (isError(await send(queryPacket('ROLLBACK AND NO CHAIN NO RELEASE', capabilities))))
          throw new Error('the transaction was not rolled back')
        hasLocks = false
        await gate.untilOpen()
        return SCHEMA_CONFLICT
      case 'unsuitable':
        return UNSUITABLE_WRITE
      default:
        return error
    }
  }

  /** The client learns of the success when all members have the change. */
  async function sendWithDdlLock(command: Buffer, send: SendCommand): Promise<Buffer> {
    let release: ReleaseDdlLock
    try {
      release = await gate.acquireDdlLock()
    } catch (error) {
      // The rest of a long statement would follow.
      if (payloadOf(command).length === PACKET_BYTES_MAX) throw error
      return packet(1, noDdlLock(messageOf(error)))
    }
    try {
      return await send(command)
    } catch (error) {
      // The server goes on with a statement whose client is gone.
      await gate.untilEnded(connectionId)
      throw error
    } finally {
      await release()
    }
  }

  async function run(command: Buffer, statement: Statement | undefined, send: SendCommand): Promise<Buffer> {
    const { changesSchema = false, calls = [] } = statement ?? {}
    const needsLock = changesSchema || (calls.length > 0 && (await gate.changesSchema(calls)))
    if (!needsLock && gate.isPaused && !hasLocks && !hasTableLocks && statement?.isLikelyWrite()) await gate.untilOpen()
    const last = await (needsLock ? sendWithDdlLock(command, send) : send(command))
    if (isError(last)) return last
    if (!needsLock) hasTableLocks = statement?.leavesTablesLocked ?? hasTableLocks
    hasLocks = responses.isInTransaction && statement?.isBegin !== true
    return last
  }

  return ({ type, text, statementId }) => {
    if (type === COMMAND.closeStatement) prepared.delete(statementId)
    if (type === COMMAND.changeUser || type === COMMAND.resetConnection) {
      prepared.clear()
      hasLocks = false
      hasTableLocks = false
    }
    if (type !== COMMAND.query && type !== COMMAND.prepare && type !== COMMAND.execute) return undefined
    return async (original, send) => {
      const statement =
        type === COMMAND.execute
          ? prepared.get(statementId)
          : text === undefined
            ? UNKNOWN
            : statementOf(text, responses)
      if (statement?.unsupported !== undefined) return packet(1, unsupported(statement.unsupported))
      const translated = text && translateConsistency(text, responses)
      const command = text && translated ? replaceText(original, text, translated) : original
      const last = await (type === COMMAND.prepare ? send(command) : run(command, statement, send))
      if (isError(last)) return packet(sequenceOf(last), await translate(payloadOf(last), send))
      if (type === COMMAND.prepare && statement !== undefined) prepared.set(responses.statementId, statement)
      return last
    }
  }
}
