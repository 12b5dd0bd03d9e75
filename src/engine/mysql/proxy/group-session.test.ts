import assert from 'node:assert/strict'
import { Duplex } from 'node:stream'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { errorIn, packet, queryPacket } from '../sql/packets.ts'
import { CAPABILITY, errorPacket } from './client-protocol.ts'
import type { SessionGate } from './group-gate.ts'
import { GroupSession } from './group-session.ts'

const OK = Buffer.of(0, 0, 0, 0, 0, 0, 0)

/** Lists what server, gate and client get, in its order. */
function sessionWith(change: Partial<SessionGate> = {}, isLoggedIn = true) {
  const log: string[] = []
  const server = new Duplex({
    read() {},
    write(bytes: Buffer, _, done) {
      log.push(`server: ${bytes.toString('latin1', 5)}`)
      done()
    },
  })
  const gate: SessionGate = {
    ...{ isPaused: false, isOnline: async () => true, changesSchema: async () => false },
    untilOpen: async () => void log.push('open'),
    untilEnded: async () => void log.push('session ended'),
    async beginTurn() {
      log.push('turn')
      return async () => void log.push('end of turn')
    },
    ...change,
  }
  const session = new GroupSession(server, { gate, capabilities: CAPABILITY.deprecateEof, sessionId: 1, isLoggedIn })
  session.on('data', (bytes: Buffer) =>
    log.push(`client: ${bytes[4] === 0 ? 'OK' : errorIn(bytes.subarray(4)).number}`),
  )
  session.on('end', () => log.push('client: closed'))
  /** @param steps statements of the client, and answers of the server; null: the connection breaks */
  return async (...steps: readonly (string | Buffer | null)[]): Promise<string[]> => {
    for (const step of steps) {
      if (typeof step === 'string') session.write(queryPacket(step))
      else if (step === null) server.destroy()
      else server.push(packet(1, step))
      await nextTurn()
    }
    return log
  }
}

describe('a session of a multi-master cluster', () => {
  const refused = errorPacket(3101, '40000', 'Plugin instructed the server to rollback the current transaction.')

  it('reports conflicts as deadlocks', async () => {
    const late = errorPacket(1180, 'HY000', "Got error 149 - 'Lock deadlock; Retry transaction' during COMMIT")
    for (const error of [refused, late])
      assert.deepEqual(await sessionWith()('COMMIT', error), ['server: COMMIT', 'client: 1213'])
  })

  it('ends instead if the server has left its group, which may have the commit', async () => {
    for (const error of [refused, errorPacket(3100, 'HY000', 'Error on observer')]) {
      const run = sessionWith({ isOnline: async () => false })
      assert.deepEqual(await run('COMMIT', error), ['server: COMMIT', 'client: closed'])
    }
  })

  it('rolls back a transaction that writes during a pause, and answers when a retry can succeed', async () => {
    const error = errorPacket(1290, 'HY000', 'The MySQL server is running with the --super-read-only option')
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

  it('acknowledges a change of the schema after its turn, and sends the next command then', async () => {
    const expected = ['turn', 'server: DROP TABLE t', 'end of turn', 'client: OK', 'server: SELECT 1']
    assert.deepEqual(await sessionWith()('DROP TABLE t', 'SELECT 1', OK), expected)
  })

  it('keeps the turn until the server has ended a session that broke', async () => {
    const log = await sessionWith()('DROP TABLE t', null)
    assert.deepEqual(log.filter((line) => line !== 'client: closed').slice(2), ['session ended', 'end of turn'])
  })

  it('gives no turn to a client that has not logged in', async () => {
    const denied = errorPacket(1045, '28000', 'Access denied')
    assert.deepEqual(await sessionWith({}, false)('DROP TABLE t', denied), ['client: 1045', 'client: closed'])
  })
})
