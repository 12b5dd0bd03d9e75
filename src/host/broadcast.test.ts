import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { machinesWith } from '../../test/support/fakes/fake-machines.ts'
import { Broadcast } from './broadcast.ts'
import type { HostAgent, HostEvent } from './interface/host-agent.ts'
import { AgentUnreachable } from './remote/remote-agent.ts'

/** Keeps its last request. Like a `RemoteAgent`, it fails the requests that wait when it becomes silent. */
class ScriptedAgent implements HostAgent {
  latest: unknown
  behaviour: 'answers' | 'fails' | 'hangs' = 'hangs'
  readonly #listeners: ((event: HostEvent) => void)[] = []
  readonly #waiting: ((error: Error) => void)[] = []

  async request(_: string, argument: unknown): Promise<never> {
    if (this.behaviour === 'hangs') return new Promise((_, reject) => this.#waiting.push(reject))
    if (this.behaviour === 'fails') throw new Error('the disk is full')
    this.latest = argument
    return null as never
  }

  subscribe(listener: (event: HostEvent) => void): () => void {
    this.#listeners.push(listener)
    return () => {}
  }

  connect(): void {
    this.behaviour = 'answers'
    for (const listener of this.#listeners) listener({ event: 'state', instances: [], zones: [], addresses: [] })
  }

  becomeSilent(): void {
    for (const reject of this.#waiting) reject(new AgentUnreachable())
    for (const listener of this.#listeners) listener({ event: 'silent' })
  }
}

describe('a broadcast to the hosts that answer', () => {
  const [first, second] = [{ keys: { key: 'AAAA' } }, { keys: {} }]

  function open() {
    const [own, other] = [new ScriptedAgent(), new ScriptedAgent()]
    const machines = machinesWith([own, other], ['a', 'b'])
    const broadcast = new Broadcast({ machines, operation: 'setVolumeKeys', say: () => {} })
    own.connect()
    return { own, other, broadcast }
  }

  it('sends nothing before its first request', () => assert.equal(open().own.latest, undefined))

  it('does not wait for a host that has not answered yet, and reaches it later', async () => {
    const { own, other, broadcast } = open()
    await broadcast.sendToAnswering(first)
    assert.deepEqual([own.latest, other.latest], [first, undefined])
    other.connect()
    assert.deepEqual(other.latest, first)
  })

  it('does not wait for a host that becomes silent, and reaches it when it returns', async () => {
    const { own, other, broadcast } = open()
    other.connect()
    await broadcast.sendToAnswering(first)
    other.behaviour = 'hangs'
    const sent = broadcast.sendToAnswering(second)
    other.becomeSilent()
    await sent
    assert.deepEqual([own.latest, other.latest], [second, first])
    other.connect()
    assert.deepEqual(other.latest, second)
  })

  it('is repeated on another host that fails, and fails with its own host', async (context) => {
    context.mock.timers.enable({ apis: ['setTimeout'] })
    const { own, other, broadcast } = open()
    other.connect()
    other.behaviour = 'fails'
    await broadcast.sendToAnswering(first)
    other.behaviour = 'answers'
    context.mock.timers.runAll()
    assert.deepEqual(other.latest, first)
    own.behaviour = 'fails'
    await assert.rejects(broadcast.sendToAnswering(second), /the disk is full/)
  })
})
