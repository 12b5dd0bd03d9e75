import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { describe, it, type TestContext } from 'node:test'
import { pause, until } from '../../../test/support/harness/waiting.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { UsageError, UserError } from '../../system/user-error.ts'
import {
  ADDRESS_IN_USE,
  type Answers,
  type HostAgent,
  type HostEvent,
  type HostOperation,
  type StartRequest,
  type Takes,
} from '../interface/host-agent.ts'
import type { ObservedInstance } from '../interface/observed-instance.ts'
import { ADDRESSES } from '../machine/addresses.ts'
import { AGENT_PROTOCOL, type Refusal } from './agent-messages.ts'
import { AgentServer, type AgentServerOptions } from './agent-server.ts'
import { AgentUnreachable, RemoteAgent, type RemoteAgentOptions } from './remote-agent.ts'

/** Longer than any test. */
const NEVER_MS = 600_000
const START_REQUEST = { name: 'demo-1', run: 7, zone: 'a' } as StartRequest
const LOG = Uint8Array.of(0, 255, 10)

/** Remembers its requests. */
class ScriptedAgent implements HostAgent {
  readonly requests: unknown[][] = []
  readonly #seen = new Map<string, ObservedInstance>()
  readonly #listeners = new Set<(event: HostEvent) => void>()

  report(name: string, run: number): void {
    const reportedAtMs = performance.now()
    const times = { reportedAtMs, waitingSinceMs: null, availableSinceMs: reportedAtMs - 50 }
    const instance: ObservedInstance = { name, run, phase: 'running', report: null, reason: null, ...times }
    this.#seen.set(name, instance)
    this.emit({ event: 'instance', instance })
  }

  emit(event: HostEvent): void {
    for (const listener of this.#listeners) listener(event)
  }

  get subscriptions(): number {
    return this.#listeners.size
  }

  subscribe(listener: (event: HostEvent) => void): () => void {
    listener({ event: 'state', instances: [...this.#seen.values()], zones: [], addresses: ADDRESSES })
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<Answers<O>> {
    this.requests.push([operation, argument])
    return (await this.#answer(operation, argument)) as Answers<O>
  }

  async #answer(operation: HostOperation, argument: unknown): Promise<unknown> {
    const { name, run, file } = argument as { name: string; run: number; file: string }
    if (operation === 'startInstance') {
      if (run === 13) throw Object.assign(new Error('the port is in use'), { name: ADDRESS_IN_USE })
      if (run === 14) await new Promise(() => {})
      if (run === 15) throw new UsageError('no such class')
      this.report(name, run)
    }
    if (operation === 'removeInstance') this.emit({ event: 'instance-removed', name })
    if (operation === 'readLogFile') return file === 'engine.log' ? Buffer.from(LOG).toString('base64') : null
    return null
  }
}

/** A socket in a temporary folder, with servers and clients that end with the test. */
function hostFor(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-agent-'))
  const socket = join(folder, 'agent.sock')
  const cleaning = new AsyncDisposableStack()
  cleaning.defer(() => rmSync(folder, { recursive: true }))
  t.after(() => cleaning.disposeAsync())
  return {
    socket,
    async serve(options: Partial<AgentServerOptions> = {}, agent = new ScriptedAgent()) {
      const termFile = join(folder, 'term')
      const server = await AgentServer.listen(agent, { socket, termFile, silentAfterMs: () => NEVER_MS, ...options })
      cleaning.defer(() => server.close())
      return { agent, server }
    },
    connect(options: Partial<RemoteAgentOptions> = {}) {
      const remote = new RemoteAgent({
        connect: () => connectLocally(socket),
        silentAfterMs: () => NEVER_MS,
        ...options,
      })
      cleaning.defer(() => remote.close())
      const events: HostEvent[] = []
      remote.subscribe((event) => events.push(event))
      const reaches = (name: string) => until(`the event ${name}`, () => events.at(-1)?.event === name)
      return { remote, events, reaches }
    },
    /** A client that sends what the test says. */
    open() {
      const client = connectLocally(socket).on('error', () => {})
      cleaning.defer(() => void client.destroy())
      let received = ''
      client.on('data', (bytes) => {
        received += bytes
      })
      return { client, received: () => received, closed: new Promise((resolve) => client.once('close', resolve)) }
    },
  }
}

const GREETING = `${JSON.stringify({ protocol: AGENT_PROTOCOL, session: 'test' })}\n`
const stall = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

function firstEventOf(agent: HostAgent) {
  const events: HostEvent[] = []
  agent.subscribe((event) => events.push(event))()
  assert(events[0]?.event === 'state')
  return events[0]
}

describe('an agent in another process', () => {
  it('carries out requests, and reports their events before the answer', async (t) => {
    const host = hostFor(t)
    const { agent } = await host.serve()
    const { remote, events } = host.connect()
    await remote.request('startInstance', START_REQUEST)
    assert.deepEqual(agent.requests, [['startInstance', START_REQUEST]])
    const [state, started] = events
    assert(state?.event === 'state' && started?.event === 'instance')
    const { run, reportedAtMs, availableSinceMs } = started.instance
    assert.equal(run, 7)
    assert(reportedAtMs <= performance.now() && Math.abs(reportedAtMs - (availableSinceMs ?? 0) - 50) < 1)
    const text = await remote.request('readLogFile', { name: 'demo-1', file: 'engine.log', offset: 0, length: 3 })
    assert.deepEqual([...Buffer.from(text ?? '', 'base64')], [...LOG])
  })

  it('fails with errors of the same name and kind', async (t) => {
    const host = hostFor(t)
    await host.serve()
    const { remote } = host.connect()
    await assert.rejects(remote.request('startInstance', { ...START_REQUEST, run: 13 }), { name: ADDRESS_IN_USE })
    const refused = remote.request('startInstance', { ...START_REQUEST, run: 15 })
    await assert.rejects(refused, UserError)
    await assert.rejects(refused, { name: 'UsageError', message: 'no such class', status: 2 })
  })

  it('gives each subscriber the current state first', async (t) => {
    const host = hostFor(t)
    await host.serve()
    const { remote } = host.connect()
    for (const name of ['one', 'two']) await remote.request('startInstance', { ...START_REQUEST, name })
    await remote.request('removeInstance', { name: 'one' })
    const { instances, addresses } = firstEventOf(remote)
    assert.deepEqual(
      instances.map(({ name }) => name),
      ['two'],
    )
    assert.equal(addresses, ADDRESSES)
  })

  it('does not send the usual addresses, on a socket that only its user can open', async (t) => {
    const host = hostFor(t)
    await host.serve()
    const { client, received } = host.open()
    client.write(GREETING)
    await until('the state has arrived', () => /"state".*\n/.test(received()))
    assert(received().length < 1000)
    assert.equal(statSync(host.socket).mode & 0o777, 0o600)
  })

  it('gets the requests that were made or unanswered while it was away, in their order', async (t) => {
    const host = hostFor(t)
    const { agent, server } = await host.serve()
    agent.report('gone', 1)
    const { remote } = host.connect()
    remote.request('startInstance', { ...START_REQUEST, run: 14 }).catch(() => {})
    await until('the request has arrived', () => agent.requests.length === 1)
    await server.close()
    const waiting = remote.request('endInstances', {})
    const restarted = await host.serve()
    await waiting
    assert.deepEqual(
      restarted.agent.requests.map(([operation]) => operation),
      ['startInstance', 'endInstances'],
    )
    assert.deepEqual(firstEventOf(remote).instances, [])
  })
})

describe('an agent is silent', { concurrency: true }, () => {
  it('when it was never reached: requests fail until it answers', async (t) => {
    const host = hostFor(t)
    const { remote, events, reaches } = host.connect({ silentAfterMs: () => 1000 })
    await assert.rejects(remote.request('endInstances', {}), AgentUnreachable)
    assert.deepEqual(events, [{ event: 'silent' }])
    await assert.rejects(remote.request('withdrawEndpoints', {}), AgentUnreachable)
    const { agent } = await host.serve()
    await reaches('state')
    await remote.request('prepareInstance', {})
    assert.deepEqual(agent.requests, [['prepareInstance', {}]])
  })

  it('when its connection has died without a reset, and is reached on a new one', async (t) => {
    const host = hostFor(t)
    const { agent } = await host.serve()
    let isCut = false
    const connect = async () => {
      if (isCut) return new Promise<Duplex>(() => {})
      const socket = connectLocally(host.socket).on('error', () => {})
      const stream = new Duplex({
        read: () => {},
        write: (bytes, _, done) => {
          if (!isCut) socket.write(bytes)
          done()
        },
      })
      socket.on('data', (bytes) => isCut || stream.push(bytes))
      return stream
    }
    const { remote, reaches } = host.connect({ connect, silentAfterMs: () => 1000 })
    await reaches('state')
    isCut = true
    await assert.rejects(remote.request('endInstances', {}), AgentUnreachable)
    await reaches('silent')
    isCut = false
    await reaches('state')
    await until('the agent has closed the earlier connection', () => agent.subscriptions === 1)
  })
})

describe('after a process was suspended', () => {
  it('the client does not take the agent for silent', async (t) => {
    const host = hostFor(t)
    await host.serve()
    const { remote, events, reaches } = host.connect({ silentAfterMs: () => 1000 })
    await reaches('state')
    stall(1600)
    await pause(10)
    await remote.request('endInstances', {})
    assert.equal(events.length, 1)
  })

  it('the agent does not carry out a request of that time', async (t) => {
    const host = hostFor(t)
    const { agent } = await host.serve({ silentAfterMs: () => 300 })
    const { client, closed } = host.open()
    await once(client, 'data')
    client.write(`${GREETING}{"id":1,"operation":"endInstances","argument":{}}\n`)
    stall(400)
    await closed
    assert.deepEqual(agent.requests, [])
  })
})

describe('the greeting', () => {
  it('admits neighbouring versions of the protocol, and no others', async (t) => {
    const host = hostFor(t)
    const { agent } = await host.serve({ protocol: 5 })
    for (const protocol of [4, 5, 6]) await host.connect({ protocol }).remote.request('endInstances', {})
    for (const protocol of [3, 7])
      await assert.rejects(host.connect({ protocol }).remote.request('withdrawEndpoints', {}), {
        name: 'AgentUnreachable',
        message: new RegExp(`the agent has protocol version 5 and its client ${protocol}: upgrade`),
      })
    const { client, closed, received } = host.open()
    client.write(`${GREETING}{"id":1,"operation":"withdrawEndpoints","argument":{}}\n`)
    await closed
    assert.match(received(), /"refused":"protocol"/)
    assert.equal(agent.requests.length, 3)
  })

  it('shuts out managers of earlier terms, also after a restart, but not the processes of the host', async (t) => {
    const host = hostFor(t)
    const { server } = await host.serve()
    const refusals: Refusal[] = []
    const old = host.connect({ term: 7, onRefused: (refusal) => refusals.push(refusal) })
    const own = host.connect()
    await old.remote.request('endInstances', {})
    const current = host.connect({ term: 8 })
    await until('the earlier manager is refused', () => refusals[0]?.refused === 'term')
    await assert.rejects(old.remote.request('endInstances', {}), /term 7 was replaced by that of term 8/)
    await current.remote.request('endInstances', {})
    current.remote.close()
    await server.close()
    await host.serve()
    await assert.rejects(host.connect({ term: 7 }).remote.request('endInstances', {}), /was replaced/)
    await own.remote.request('endInstances', {})
    assert.equal(refusals.length, 1)
  })
})

describe('the agent closes a connection', () => {
  it('that is the oldest of too many', async (t) => {
    const host = hostFor(t)
    await host.serve({ clientsMax: 2 })
    const [oldest] = [host.open(), host.open(), host.open()]
    await oldest?.closed
  })

  it('with a line that is too long, no object or unfinished, and continues to serve', async (t) => {
    const host = hostFor(t)
    await host.serve({ lineCharsMax: 1000 })
    for (const text of ['x'.repeat(2000), 'null\n', `${GREETING}7\n`]) {
      const { client, closed } = host.open()
      client.write(text)
      await closed
    }
    const { client, closed } = host.open()
    client.end(`${GREETING}{"id":1,"operation":"lo`)
    await closed
    await host.connect().remote.request('endInstances', {})
  })

  it('on which nothing arrives', async (t) => {
    const host = hostFor(t)
    await host.serve({ silentAfterMs: () => 100 })
    await host.open().closed
  })
})
