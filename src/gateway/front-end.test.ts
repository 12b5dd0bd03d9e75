import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { describe, it } from 'node:test'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { until } from '../../test/support/harness/waiting.ts'
import { engineNamed } from '../engine/engines.ts'
import { packet } from '../engine/mysql/wire/messages.ts'
import { createAuthority, issueServer } from '../system/crypto/certificates.ts'
import { FrontEnd } from './front-end.ts'
import { type FrontEndSettings, frontAddress } from './front-end-messages.ts'

const HOST = '127.0.0.1'
const LIMITS = { waitMsMax: 60_000, silentMsMax: 60_000, checkMsMax: 50, refusalMsMax: 30_000 }

function greetingOf(session: number, plugin = 'caching_sha2_password'): Buffer {
  const id = Buffer.alloc(4)
  id.writeUInt32LE(session)
  const rest = `12345678\0\xff\xff\xff\x02\0\xff\xdf\x15${'\0'.repeat(10)}901234567890\0${plugin}\0`
  return packet(0, Buffer.concat([Buffer.from('\n9.7.0\0'), id, Buffer.from(rest, 'latin1')]))
}

interface Accepted {
  readonly session: number
  readonly from: string | undefined
  received: string
}

/** A front end before a server that records what it receives. The one of MySQL greets, and numbers its connections. */
async function startFrontEnd(engine: 'postgres' | 'mysql', limits: Partial<typeof LIMITS> = {}) {
  const sockets: Socket[] = []
  const accepted: Accepted[] = []
  const taken = new Set<number>()
  let session = 0
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    while (taken.has(++session));
    const own = { session, from: socket.remoteAddress, received: '' }
    accepted.push(own)
    socket.on('data', (bytes: Buffer) => (own.received += bytes.toString('latin1')))
    if (engine === 'mysql') socket.write(greetingOf(session))
  })
  await once(server.listen(0, HOST), 'listening')
  const { port } = server.address() as AddressInfo
  // The port is this test's on the other address as well, unless a program has chosen exactly that.
  const listen = { address: `127.21.${process.pid % 250}.1`, port }
  const base = { name: 'demo-1', engine, role: 'writer', listen, target: { address: HOST, port } } as const
  const protocol = await engineNamed(engine).pauseSupport()
  const frontEnd = new FrontEnd({ ...base, mode: 'open' }, protocol, () => {}, { ...LIMITS, ...limits })
  const open = async (localAddress = HOST) => {
    const socket = connect({ host: listen.address, port, localAddress })
    sockets.push(socket.on('error', () => {}))
    await once(socket, 'connect')
    return socket
  }
  await until('it listens', () => frontEnd.isListening)
  return {
    ...{ frontEnd, accepted, taken, open, at: { host: listen.address, port } },
    set: (change: Partial<FrontEndSettings>) => frontEnd.configure({ ...base, mode: 'holding', ...change }),
    [Symbol.dispose]: () => {
      frontEnd.close()
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

const GREETING = greetingOf(7).toString('base64')
const TLS_REQUEST = packet(1, Buffer.concat([Buffer.of(0, 0x8a, 0x08, 0), Buffer.alloc(28)]))

describe('the front end of an instance', () => {
  it('has an address that no instance has', () => {
    assert.deepEqual(['127.20.0.2', '127.20.127.254'].map(frontAddress), ['127.20.128.2', '127.20.255.254'])
  })

  it('holds what a client sends until the instance has resumed, and shows the server its address', async () => {
    using test = await startFrontEnd('postgres')
    test.set({})
    const [check, client] = [await test.open(), await test.open('127.22.1.7')]
    client.write('hello')
    await until('the client waits', () => test.frontEnd.report()?.waiting === 1)
    assert.deepEqual(test.accepted, [])
    test.set({ mode: 'open' })
    client.write(' again')
    await until('the server has all', () => test.accepted[0]?.received === 'hello again')
    check.destroy()
    assert.deepEqual(
      test.accepted.map(({ from }) => from),
      ['127.22.1.7'],
    )
    assert.equal(test.frontEnd.report()?.sessions, 1)
  })

  it('does not count connections that send nothing', async () => {
    for (const engine of ['postgres', 'mysql'] as const) {
      using test = await startFrontEnd(engine)
      const before = test.frontEnd.report()
      for (const mode of ['open', 'holding'] as const) {
        test.set({ mode, greeting: GREETING })
        const check = await test.open()
        if (engine === 'mysql') await once(check, 'data')
        await once(check.end().resume(), 'close')
      }
      assert.equal(test.frontEnd.report(), undefined)
      test.set({ mode: 'open' })
      await until('all have gone', () => test.frontEnd.report()?.silent === 0)
      assert.deepEqual(test.frontEnd.report(), before)
    }
  })

  it('passes no connection on while it is draining, and reports those that have reached the server', async () => {
    using test = await startFrontEnd('mysql')
    await once(await test.open(), 'data')
    test.set({ mode: 'draining', drain: 'first' })
    await test.open()
    const { drained, silent } = await until(
      'it confirms',
      () => test.frontEnd.report()?.drained != null && test.frontEnd.report(),
    )
    assert.deepEqual([drained, silent], [{ drain: 'first', greeting: greetingOf(2).toString('base64') }, 1])
    assert.equal(test.accepted.length, 2)
  })

  it('gives greeted clients the sessions that they were told, and never that of another client', async () => {
    using test = await startFrontEnd('mysql')
    test.set({ greeting: GREETING })
    const told: number[] = []
    for (let i = 0; i < 3; i++) {
      const client = await test.open()
      const [greeting] = await once(client, 'data')
      told.push(greeting.readUInt32LE(11))
      client.write(Buffer.concat([TLS_REQUEST, Buffer.from(`client ${i}`)]))
    }
    // The supervisor has connected at the wrong moment.
    test.taken.add(told[0]!)
    test.set({ mode: 'open' })
    const sessionOf = (i: number) => test.accepted.find(({ received }) => received.endsWith(`client ${i}`))?.session
    await until('all have a session', () => [0, 1, 2].every((i) => sessionOf(i) !== undefined))
    assert.equal(new Set(told).size, 3)
    assert.equal(sessionOf(2), told[2])
    for (const i of [0, 1]) assert(!told.includes(sessionOf(i)!))
  })

  it('takes a connection that stays open for a client if it cannot greet', async () => {
    using test = await startFrontEnd('mysql')
    test.set({})
    const greeted = once(await test.open(), 'data')
    await until('the client waits', () => test.frontEnd.report()?.waiting === 1)
    test.set({ mode: 'open' })
    assert.deepEqual(await greeted, [greetingOf(1)])
  })

  it('answers with an error that drivers retry when the instance does not resume in time', async () => {
    const validity = { nowMs: Date.now(), days: 1 }
    const credentials = issueServer(createAuthority('test', validity), ['localhost'], validity)
    const message = /did not resume within 30 s/
    for (const ssl of [undefined, { rejectUnauthorized: false }]) {
      using postgres = await startFrontEnd('postgres', { waitMsMax: 20 })
      postgres.set({ credentials })
      await assert.rejects(new pg.Client({ ...postgres.at, user: 'app', ssl }).connect(), { code: '57P03', message })
      using other = await startFrontEnd('mysql', { waitMsMax: 20 })
      other.set({ credentials, greeting: GREETING })
      const connecting = mysql.createConnection({
        ...other.at,
        user: 'app',
        connectTimeout: 60_000,
        ...(ssl && { ssl }),
      })
      await assert.rejects(connecting, { errno: 1053, sqlState: '08S01', message })
    }
  })

  it('refuses a client of PostgreSQL that begins with TLS in the same way', async () => {
    const validity = { nowMs: Date.now(), days: 1 }
    using test = await startFrontEnd('postgres', { waitMsMax: 20 })
    test.set({ credentials: issueServer(createAuthority('test', validity), ['localhost'], validity) })
    const client = new pg.Client({
      ...test.at,
      user: 'app',
      ssl: { rejectUnauthorized: false },
      sslnegotiation: 'direct',
    })
    await assert.rejects(client.connect(), { code: '57P03' })
  })

  it('resets a connection that wants TLS if it has no certificate', async () => {
    using test = await startFrontEnd('postgres', { waitMsMax: 20 })
    test.set({})
    await assert.rejects(new pg.Client({ ...test.at, user: 'app', ssl: true }).connect(), { code: 'ECONNRESET' })
  })

  it('refuses the waiting clients of a writer that has become a reader', async () => {
    using test = await startFrontEnd('postgres')
    test.set({})
    const refused = assert.rejects(new pg.Client({ ...test.at, user: 'app', ssl: false }).connect(), { code: '57P03' })
    await until('the client waits', () => test.frontEnd.report()?.waiting === 1)
    test.set({ role: 'reader' })
    await refused
  })
})
