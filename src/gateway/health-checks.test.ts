import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { freePort } from '../../test/support/storage/process-fleet.ts'
import { listenerName } from './fixed-port.ts'
import { HealthChecks } from './health-checks.ts'
import { MemberProbes } from './member-probe.ts'
import type { SocketAddress } from './socket-address.ts'

const LIMITS = { greetingMs: 20, responseMsMax: 10_000, reuseMs: 10_000 }

const SERVERS = {
  greets: (client: Socket) => client.write('hello'),
  waits: (client: Socket) => client.resume().once('end', () => client.end()),
  resets: (client: Socket) => client.resetAndDestroy(),
  closes: (client: Socket) => client.end(),
  hangs: () => {},
}

async function member(context: TestContext, kind: keyof typeof SERVERS) {
  const clients: Socket[] = []
  const server = createServer({ allowHalfOpen: true }, (client) => {
    clients.push(client.on('error', () => {}))
    SERVERS[kind](client)
  })
  context.after(() => {
    server.close()
    for (const client of clients) client.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { address: '127.0.0.1', port: (server.address() as AddressInfo).port, clients }
}

describe('a probe', () => {
  it('passes for a server that greets, or closes after its client, and sends no bytes', async (context) => {
    for (const kind of ['greets', 'waits'] as const) {
      const server = await member(context, kind)
      assert.equal(await new MemberProbes(LIMITS).isServing(server), true, kind)
      assert.equal(server.clients[0]?.bytesRead, 0)
    }
  })

  it('fails for a connection that is refused, or only accepted', async (context) => {
    const patient = new MemberProbes({ ...LIMITS, greetingMs: 10_000 })
    assert.equal(await patient.isServing({ address: '127.0.0.1', port: await freePort() }), false)
    for (const kind of ['resets', 'closes'] as const)
      assert.equal(await patient.isServing(await member(context, kind)), false, kind)
    assert.equal(
      await new MemberProbes({ ...LIMITS, responseMsMax: 60 }).isServing(await member(context, 'hangs')),
      false,
    )
  })

  it('is repeated when its result is old', async (context) => {
    const [server, probes] = [await member(context, 'greets'), new MemberProbes({ ...LIMITS, reuseMs: 1 })]
    await until('a second probe', async () => (await probes.isServing(server)) && server.clients.length > 1)
  })
})

describe('a health port', () => {
  async function setUp(context: TestContext) {
    const members = new Map<string, readonly SocketAddress[]>()
    const checks = new HealthChecks(
      { membersOf: (name) => members.get(name) ?? [] },
      () => {},
      new MemberProbes(LIMITS),
    )
    const listen = { address: '127.0.0.1', port: await freePort() }
    const configure = (ports: readonly number[], isCutOff = false) =>
      checks.configure({ servers: [{ listen, ports }], isCutOff })
    context.after(() => checks.configure({ servers: [], isCutOff: false }))
    configure([1, 2])
    await until('it listens', () => checks.report()[0]?.state === 'listening')
    const send = (request: string) => text(connect(listen.port, listen.address).end(request))
    const status = async (path: string, method = 'GET') =>
      Number((await send(`${method} ${path} HTTP/1.0\r\n\r\n`)).split(' ')[1])
    const lead = (port: number, ...to: readonly SocketAddress[]) => members.set(listenerName(port), to)
    return { configure, send, status, lead }
  }

  it('passes as soon as one member responds, and probes once for many requests', async (context) => {
    const { status, lead } = await setUp(context)
    const all = () => Promise.all(['/ports/1', '/ports/2', '/ports'].map((path) => status(path)))
    assert.deepEqual(await all(), [503, 503, 503])
    const working = await member(context, 'greets')
    lead(1, await member(context, 'resets'))
    lead(2, await member(context, 'hangs'), working)
    assert.deepEqual(await all(), [503, 200, 200])
    assert.deepEqual([await status('/ports/2', 'HEAD'), await status('/ports/2?a', 'OPTIONS')], [200, 200])
    assert.equal(working.clients.length, 1)
    lead(2)
    assert.deepEqual(await all(), [503, 503, 503])
  })

  it('fails on a host that is cut off, and knows only its own ports', async (context) => {
    const { configure, status, lead } = await setUp(context)
    for (const port of [1, 3]) lead(port, await member(context, 'greets'))
    assert.deepEqual([await status('/ports/1'), await status('/ports/3')], [200, 404])
    configure([1], true)
    assert.deepEqual([await status('/ports/1'), await status('/ports')], [503, 503])
  })

  it('rejects other requests', async (context) => {
    const { send, status } = await setUp(context)
    for (const path of ['/', '/ports/demo', '/ports/1/2', '/portsx']) assert.equal(await status(path), 404, path)
    assert.equal(await status('/ports', 'POST'), 405)
    assert.match(await send('SELECT 1;\r\n\r\n'), /^HTTP\/1\.1 400/)
    assert.match(await send(`GET /ports HTTP/1.1\r\na: ${'a'.repeat(9000)}\r\n\r\n`), /^HTTP\/1\.1 431/)
  })
})
