import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Registry, update } from '../src/volume/registry/registry.ts'
import { drainPromises } from './determinism.ts'
import { EventQueue } from './events.ts'
import { Random } from './random.ts'
import { type RegistryOptions, RegistryStore, SimRegistry } from './sim-registry.ts'
import { Trace } from './trace.ts'

const CALM: RegistryOptions = { delayUsMax: 1_000, lostReplyChance: 0, timeoutUs: 5_000 }

function service(options: Partial<RegistryOptions> = {}, seed = 1) {
  const events = new EventQueue()
  const changes: string[] = []
  const store = new RegistryStore((key, value) => changes.push(`${key}=${value}`))
  const client = (name: string): SimRegistry =>
    new SimRegistry({
      name,
      store,
      events,
      random: new Random(seed).fork(name),
      trace: new Trace(events),
      options: { ...CALM, ...options },
      onSettled: () => {},
    })
  const run = async (): Promise<void> => {
    do await drainPromises()
    while (events.step())
  }
  return { store, changes, client, run }
}

const add = (registry: Registry): Promise<number> => update(registry, 'n', (value) => String(Number(value ?? 0) + 1))

describe('the registry', () => {
  it('applies each of several concurrent changes once', async () => {
    const { store, changes, client, run } = service()
    const all = Promise.all(['a', 'b', 'c'].map((name) => add(client(name))))
    await run()
    await all
    assert.equal(store.get('n')?.value, '3')
    assert.deepEqual(changes, ['n=1', 'n=2', 'n=3'])
  })

  it('may execute a change although the caller gets a timeout', async () => {
    const { changes, client, run } = service({ lostReplyChance: 1 })
    const change = client('a').cas('n', 0, '1')
    const rejected = assert.rejects(change, { code: 'TimedOut' })
    await run()
    await rejected
    assert.deepEqual(changes, ['n=1'])
  })

  it('can be unavailable', async () => {
    const { store, changes, client, run } = service()
    store.state = 'unavailable'
    const rejected = assert.rejects(client('a').list(''), { code: 'TimedOut' })
    await run()
    await rejected
    store.state = 'available'
    const change = client('a').cas('n', 0, '1')
    await run()
    assert.equal(await change, true)
    assert.deepEqual(changes, ['n=1'])
  })

  it('executes calls of a crashed client, without a reply', async () => {
    const { changes, client, run } = service()
    const gone = client('a')
    let received = false
    void gone.cas('n', 0, '1').then(() => {
      received = true
    })
    gone.crash()
    await run()
    assert.deepEqual([changes, received], [['n=1'], false])
  })
})
