import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { machinesWith } from '../../../test/support/fakes/fake-machines.ts'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import type {
  HostAgent,
  HostEvent,
  HostOperation,
  Takes,
  ZoneRequest,
  ZoneStatus,
} from '../../host/interface/host-agent.ts'
import { listNodes } from '../../volume/records/fleet-nodes.ts'
import { planStorage } from './storage-layout.ts'
import { type NodeLocation, StorageZones } from './storage-zones.ts'

/** Remembers what it was asked, and reports what the test says. */
class ScriptedHost implements HostAgent {
  readonly started: ZoneRequest[] = []
  readonly requests: string[] = []
  behaviour: 'answers' | 'fails' | 'hangs' = 'answers'
  readonly #listeners: ((event: HostEvent) => void)[] = []
  readonly #zones: readonly ZoneStatus[]

  constructor(zones: readonly ZoneStatus[] = []) {
    this.#zones = zones
  }

  async request<O extends HostOperation>(operation: O, argument: Takes<O>): Promise<never> {
    if (this.behaviour === 'hangs') return new Promise(() => {})
    if (this.behaviour === 'fails') throw new Error('the host does not answer')
    this.requests.push(`${operation} ${(argument as ZoneRequest).zone}`)
    if (operation === 'startZone') this.started.push(argument as ZoneRequest)
    return null as never
  }

  subscribe(listener: (event: HostEvent) => void): () => void {
    this.#listeners.push(listener)
    listener({ event: 'state', instances: [], zones: this.#zones, addresses: [] })
    return () => {}
  }

  emit(event: HostEvent): void {
    for (const listener of this.#listeners) listener(event)
  }

  /** Connects again, without any process. */
  comeBack(): void {
    this.behaviour = 'answers'
    this.emit({ event: 'state', instances: [], zones: [], addresses: [] })
  }
}

const SIX = planStorage(6, [], new Set())

const readyStatus = ({ zone, nodes }: ZoneRequest): ZoneStatus => ({
  zone,
  state: 'running',
  pid: 1,
  nodes: nodes.map((node) => ({ ...node, incarnation: `disk of ${node.node}` })),
})

function openZones(registry = new MemoryRegistry(), host = new ScriptedHost()) {
  const zones = new StorageZones({ machines: machinesWith([host]), registry, settings: [], say: assert.fail })
  const names = () => host.started.map(({ zone }) => zone)
  /** The host reports that a zone is ready. */
  const reportReady = (request: ZoneRequest) => host.emit({ event: 'zone', zone: readyStatus(request) })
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
    for (const request of host.started) reportReady(request)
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
    for (const request of host.started) reportReady(request)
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
    const { zones, names } = openZones(
      undefined,
      new ScriptedHost([{ zone: 'a', state: 'starting', pid: 1, nodes: [] }]),
    )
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

describe('the storage zones of three hosts', () => {
  function openThree(
    hosts = [new ScriptedHost(), new ScriptedHost(), new ScriptedHost()],
    registry = new MemoryRegistry(),
  ) {
    const machines = machinesWith(hosts, ['a', 'b', 'c'])
    const said: string[] = []
    const zones = new StorageZones({ machines, registry, settings: [], say: (line) => said.push(line) })
    const layout = planStorage(6, [], new Set(), new Map(), { machines: machines.list(), lost: new Set() })
    return { hosts: hosts as [ScriptedHost, ScriptedHost, ScriptedHost], registry, zones, layout, said }
  }

  it('are announced before their processes start, and keep their addresses with the next manager', async () => {
    const { hosts, registry, zones, layout } = openThree()
    const announced: (readonly NodeLocation[])[] = []
    zones.onNodes((nodes) => announced.push(hosts.some(({ started }) => started.length > 0) ? [] : nodes))
    await zones.change(layout)
    await zones.change(layout)
    assert.deepEqual(
      announced.map((nodes) => nodes.map(({ node, machine }) => `${node} ${machine}`)),
      [['a1 host-1', 'a2 host-1', 'b1 host-2', 'b2 host-2', 'c1 host-3', 'c2 host-3']],
    )
    const next = openThree(undefined, registry)
    await next.zones.change(layout)
    assert.deepEqual(next.hosts[1].started, hosts[1].started)
  })

  it('do not wait for a silent host, and are started there when it returns', async () => {
    const { hosts, zones, layout } = openThree()
    hosts[1].behaviour = 'hangs'
    hosts[1].emit({ event: 'silent' })
    await zones.change(layout)
    zones.restartHung(new Set(['b1', 'b2']), 1)
    assert.deepEqual(
      hosts.map(({ requests }) => requests),
      [['startZone a'], [], ['startZone c']],
    )
    assert.deepEqual(
      zones.status().map(({ state }) => state),
      ['starting', 'starting', 'unreachable', 'unreachable', 'starting', 'starting'],
    )
    hosts[1].comeBack()
    assert.deepEqual(hosts[1].requests, ['startZone b'])
  })

  it('repeat a start that failed, and report it once', async () => {
    const { hosts, zones, layout, said } = openThree()
    hosts[2].behaviour = 'fails'
    for (const _ of [1, 2]) await zones.change(layout).then(settled)
    assert.deepEqual(said, ['zone c on host-3: the host does not answer'])
    hosts[2].behaviour = 'answers'
    await zones.change(layout)
    assert.deepEqual(hosts[2].requests, ['startZone c'])
  })

  it('are left alone by a manager that ends and by the next one, except those that nothing needs', async () => {
    const { hosts, registry, zones, layout } = openThree()
    await zones.change(layout).then(settled)
    await zones.close()
    assert.deepEqual(hosts[0].requests, ['startZone a'])
    const [a, b, c] = hosts.map(({ started }) => readyStatus(started[0]!)) as [ZoneStatus, ZoneStatus, ZoneStatus]
    const next = openThree([new ScriptedHost([a, c]), new ScriptedHost([b]), new ScriptedHost([c])], registry)
    await next.zones.start(layout, true).then(settled)
    assert.deepEqual(
      next.hosts.map(({ requests }) => requests),
      [['stopZone c'], [], []],
    )
  })

  it('ignore a host that reports the nodes of another', async () => {
    const { hosts, registry, zones, layout } = openThree()
    await zones.change(layout)
    hosts[2].emit({ event: 'zone', zone: readyStatus(hosts[1].started[0]!) })
    await settled()
    assert.deepEqual(await listNodes(registry), [])
  })
})
