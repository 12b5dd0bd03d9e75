import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryRegistry } from '../../test/memory-registry.ts'
import type { HostAgent, HostOperation, Takes, ZoneRequest } from '../host/interface/host-agent.ts'
import { listNodes } from '../volume/fleet/fleet-nodes.ts'
import { planStorage } from './storage-layout.ts'
import { StorageZones } from './storage-zones.ts'

/** Remembers which zones it was asked to start. */
class ScriptedHost implements HostAgent {
  readonly started: ZoneRequest[] = []
  #port = 10_000

  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<never> {
    if (operation === 'startZone') this.started.push(argument as ZoneRequest)
    return (operation === 'allocateNodeAddress' ? `127.0.0.1:${this.#port++}` : null) as never
  }

  subscribe(): () => void {
    return () => {}
  }
}

const SIX = planStorage(6, [], new Set())

function openZones(registry = new MemoryRegistry()) {
  const host = new ScriptedHost()
  const zones = new StorageZones({ hostOf: () => host, registry, settings: [], say: assert.fail })
  const names = () => host.started.map(({ zone }) => zone)
  /** The host reports that a zone is ready. */
  const reportReady = ({ zone, nodes }: ZoneRequest) =>
    zones.onStatus({
      zone,
      state: 'running',
      pid: 1,
      nodes: nodes.map((node) => ({ ...node, incarnation: `disk of ${node.node}` })),
    })
  return { registry, host, zones, names, reportReady }
}

/** Waits for requests that were not waited for. */
const settled = () => new Promise((resolve) => setImmediate(resolve))

describe('the storage zones of a region', () => {
  it('are started together, and registered when they are ready', async () => {
    const { registry, host, zones, names, reportReady } = openZones()
    const starting = zones.start(SIX, false)
    await settled()
    assert.deepEqual(names(), ['a', 'b', 'c'])
    await Promise.all(host.started.map(reportReady))
    await starting
    assert(zones.areAllStarted)
    const nodes = await listNodes(registry)
    assert.deepEqual(
      zones.status().map(({ id, state, address }) => [id, state, address]),
      nodes.map(({ node, address }) => [node, 'running', address]),
    )
    assert.equal(new Set(nodes.map(({ address }) => address)).size, 6)

    const next = openZones(registry)
    void next.zones.start(SIX, false)
    await settled()
    assert.deepEqual(next.host.started, host.started, 'nodes keep their addresses')
  })

  it('are only those that the number of copies needs', async () => {
    for (const [copies, expected] of [
      [3, ['a1', 'b1', 'c1']],
      [1, ['a1']],
    ] as const) {
      const { host, zones } = openZones()
      void zones.start(planStorage(copies, [], new Set()), copies === 1)
      await settled()
      assert.deepEqual(
        host.started.flatMap(({ nodes }) => nodes.map(({ node }) => node)),
        expected,
      )
    }
  })

  it('start without the last one while a writer has to recover', async () => {
    const { host, zones, names, reportReady } = openZones()
    const starting = zones.start(SIX, true)
    await settled()
    assert.deepEqual(names(), ['a', 'b'])
    await Promise.all(host.started.map(reportReady))
    await starting
    assert(!zones.areAllStarted)
    assert.deepEqual(
      zones.status().map(({ state }) => state),
      ['running', 'running', 'running', 'running', 'starting', 'starting'],
    )
    zones.startRest()
    assert(zones.areAllStarted)
    assert.deepEqual(names(), ['a', 'b', 'c'])
  })

  it('are all adopted at once when the last region has left them running', async () => {
    const { zones, names } = openZones()
    await zones.onStatus({ zone: 'a', state: 'starting', pid: 1, nodes: [] })
    void zones.start(SIX, true)
    await settled()
    assert.deepEqual(names(), ['a', 'b', 'c'])
  })

  it('are not started after they were stopped', async () => {
    const { zones, names } = openZones()
    const starting = zones.start(SIX, true)
    await zones.stop()
    await starting
    zones.startRest()
    assert.deepEqual(names(), [])
  })
})
