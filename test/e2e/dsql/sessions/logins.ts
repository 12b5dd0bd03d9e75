/** Connections: TLS, tokens, roles, cancel requests, and the limits of sessions. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { it } from 'node:test'
import type { Login } from '../../../../src/dsql/session/endpoint-options.ts'
import { PROTOCOL_VERSION } from '../../../../src/engine/postgres/wire/handshake.ts'
import { int32, message } from '../../../../src/engine/postgres/wire/messages.ts'
import { REQUEST_CODES } from '../../../../src/engine/postgres/wire/startup-requests.ts'
import { type DsqlEndpoints, HOST, PRINCIPAL, tokenOf } from '../../../support/dsql/dsql-endpoints.ts'
import { WireClient, wire } from '../../../support/engines/postgres-wire.ts'
import { until } from '../../../support/harness/waiting.ts'

export function testLogins(dsql: () => DsqlEndpoints): void {
  it('refuses clients without TLS, without a valid token, or of another database', async () => {
    await assert.rejects(dsql().connect(0, { ssl: false }), { code: '28000', message: /SSL is mandatory/ })
    const denied = { code: '08006', message: 'unable to accept connection, access denied' }
    await assert.rejects(dsql().connect(0, { password: 'secret' }), denied)
    await assert.rejects(dsql().connect(0, { password: await tokenOf('app') }), denied)
    await assert.rejects(dsql().connect(0, { database: 'template1' }), { code: '3D000' })
    await assert.rejects(dsql().connect(0, { options: '-c timezone=Nowhere' }), { code: '22023' })
  })

  it('lets a principal use a role between AWS IAM GRANT and REVOKE, at every endpoint', async () => {
    const admin = await dsql().connect(0)
    await admin.query('CREATE ROLE app LOGIN')
    await assert.rejects(dsql().connect(1, { user: 'app' }), { code: '28000' })
    await admin.query(`AWS IAM GRANT app TO '${PRINCIPAL}'`)
    const app = await dsql().connect(1, { user: 'app' })
    assert.deepEqual((await app.query('SELECT session_user AS name')).rows, [{ name: 'app' }])
    await admin.query(`AWS IAM REVOKE app FROM '${PRINCIPAL}'`)
    await assert.rejects(dsql().connect(1, { user: 'app' }), { code: '28000' })
  })

  it('never serves the superuser, even if the catalog allows it', async () => {
    const catalog = { mayLogIn: async () => true, define: () => assert.fail() }
    const user = dsql().cluster.processor(0).postgres.superuser
    await assert.rejects(dsql().connect(await dsql().add(0, { catalog }), { user }), { code: '28000' })
  })

  it('accepts direct TLS and a newer protocol, and tells the region the name of the server', async () => {
    const logins: Login[] = []
    const checkLogin = async (login: Login) => ({ principalArns: [`${logins.push(login)}`] })
    using client = await WireClient.overTls(dsql().address(await dsql().add(0, { checkLogin })))
    const answers = await client.logIn({ user: 'admin' }, 'token', PROTOCOL_VERSION + 2)
    assert.deepEqual(logins, [{ user: 'admin', serverName: 'localhost', token: 'token' }])
    assert.equal(answers[0], 'negotiation')
    assert.ok(answers.some((answer) => /^parameter server_version=16\.\d+/.test(answer)))
    assert.ok(answers.includes('parameter default_transaction_read_only=off'))
    assert.ok((await client.query('SELECT version()')).includes('row PostgreSQL 16'))
  })

  it('cancels a statement only for the key of its session', async () => {
    using client = await dsql().wire(0)
    const cancel = async (key: Buffer): Promise<unknown> => {
      const socket = connect(dsql().address(0).port, HOST).resume()
      socket.write(message('', int32(REQUEST_CODES.cancel), key))
      return once(socket, 'close')
    }
    client.send(wire.query("DO 'BEGIN RAISE NOTICE ''started''; PERFORM pg_sleep(0.2); END'"))
    await client.readUntil('NOTICE')
    await cancel(Buffer.concat([client.key.subarray(0, 7), Buffer.of(client.key[7]! ^ 1)]))
    assert.deepEqual(await client.readUntil('ready'), ['DO', 'ready I'])
    client.send(wire.query("DO 'BEGIN RAISE NOTICE ''started''; PERFORM pg_sleep(600); END'"))
    await client.readUntil('NOTICE')
    await cancel(client.key)
    assert.deepEqual(await client.readUntil('ready'), ['ERROR 57014', 'ready I'])
  })

  it('limits the number of sessions, and the rate of new ones', async () => {
    const index = await dsql().add(0, { limits: { sessions: 1, newSessionsBurst: 3, newSessionsPerSecond: 0 } })
    const first = await dsql().connect(index)
    await assert.rejects(dsql().connect(index), { code: '53300' })
    await first.end()
    await until('the end of the session', () => dsql().endpoints[index]?.sessionCount === 0)
    await dsql().connect(index)
    await assert.rejects(dsql().connect(index), { code: '53400' })
  })

  it('ends a session at its maximum age, and at a message that is too long', async () => {
    using old = await dsql().wire(await dsql().add(0, { limits: { sessionAgeMs: 1 } }))
    assert.deepEqual(await old.readUntil('end'), ['FATAL 57P01', 'end'])
    using client = await dsql().wire(0)
    assert.deepEqual(await client.exchange(Buffer.from('Q'), int32(11 * 2 ** 20)), ['FATAL 08P01', 'end'])
  })
}
