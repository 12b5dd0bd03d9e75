import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  errorIn,
  errorPayload,
  OK_PAYLOAD as OK,
  packet,
  payloadOf,
  queryPacket,
  readCommand,
} from '../wire/messages.ts'
import type { SessionGate } from './group-gate.ts'
import { groupHook } from './group-session.ts'

/** Lists what server, gate and client get, in its order. */
function sessionWith(change: Partial<SessionGate> = {}) {
  const log: string[] = []
  const gate: SessionGate = {
    isPaused: false,
    isOnline: async () => true,
    changesSchema: async () => false,
    untilOpen: async () => void log.push('open'),
    untilEnded: async () => void log.push('session ended'),
    async acquireDdlLock() {
      log.push('lock')
      return async () => void log.push('release')
    },
    ...change,
  }
  const hook = groupHook({ capabilities: 0, connectionId: 1, series: 8.4 }, gate, {
    isInTransaction: false,
    hasBackslashEscapes: true,
    statementId: 1,
  })
  /** @param steps statements of the client, each followed by the server's responses; null: the connection breaks */
  return async (...steps: (string | Buffer | null)[]): Promise<string[]> => {
    const send = async (sent: Buffer): Promise<Buffer> => {
      log.push(`server: ${sent.toString('latin1', 5)}`)
      return packet(1, (steps.shift() as Buffer | null) ?? assert.fail('closed'))
    }
    while (steps.length > 0) {
      const command = queryPacket(steps.shift() as string)
      const last = await hook(readCommand(command, 0, command.length, 0))?.(command, send).catch(() => undefined)
      log.push(`client: ${last === undefined ? 'closed' : (errorIn(payloadOf(last))?.number ?? 'OK')}`)
    }
    return log
  }
}

describe('a session of a multi-master cluster', () => {
  const refused = errorPayload(3101, '40000', 'Plugin instructed the server to rollback the current transaction.')

  it('reports conflicts as deadlocks', async () => {
    const late = errorPayload(1180, 'HY000', "Got error 149 - 'Lock deadlock; Retry transaction' during COMMIT")
    for (const error of [refused, late])
      assert.deepEqual(await sessionWith()('COMMIT', error), ['server: COMMIT', 'client: 1213'])
  })

  it('ends instead if the server has left its group, which may have the commit', async () => {
    for (const error of [refused, errorPayload(3100, 'HY000', 'Error on observer')]) {
      const run = sessionWith({ isOnline: async () => false })
      assert.deepEqual(await run('COMMIT', error), ['server: COMMIT', 'client: closed'])
    }
  })

  it('rolls back a transaction that writes during a pause, and answers when a retry can succeed', async () => {
    const error = errorPayload(1290, 'HY000', 'The MySQL server is running with the --super-read-only option')
    const expected = ['server: COMMIT', 'server: ROLLBACK AND NO CHAIN NO RELEASE', 'open', 'client: 1213']
    assert.deepEqual(await sessionWith()('COMMIT', error, OK), expected)
  })

  it('holds writes during a pause, except those under LOCK TABLES, which the pause waits for', async () => {
    const statements = ['LOCK TABLES t WRITE', 'DELETE FROM t', 'UNLOCK TABLES', 'DELETE FROM u']
    const log = await sessionWith({ isPaused: true })(...statements.flatMap((each) => [each, OK]))
    assert.deepEqual(
      log.filter((line) => line !== 'client: OK'),
      ['open', ...statements.slice(0, 3).map((each) => `server: ${each}`), 'open', 'server: DELETE FROM u'],
    )
  })

  it('acknowledges a change of the schema after it has released the DDL lock', async () => {
    assert.deepEqual(await sessionWith()('DROP TABLE t', OK), ['lock', 'server: DROP TABLE t', 'release', 'client: OK'])
  })

  it('keeps the turn until the server has ended a session that broke', async () => {
    assert.deepEqual((await sessionWith()('DROP TABLE t', null)).slice(2), [
      'session ended',
      'release',
      'client: closed',
    ])
  })

  it('does not send a change of the schema without the DDL lock', async () => {
    const run = sessionWith({ acquireDdlLock: () => Promise.reject(new Error('late')) })
    assert.deepEqual(await run('DROP TABLE t'), ['client: 1205'])
  })
})
