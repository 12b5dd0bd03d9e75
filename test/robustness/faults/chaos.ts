/** Random events that overlap: processes are killed or frozen, zones fail, roles change, and code is replaced. Also each alone. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Random } from '../../../sim/random.ts'
import type { InstanceStatus, RegionStatus } from '../../../src/region/status/region-status.ts'
import type { NodeFault } from '../../../src/storage/zone/node-faults.ts'
import { askZone } from '../../../src/storage/zone/real-zone-client.ts'
import type { ProcessIdentity } from '../../../src/system/process/process-identity.ts'
import { titleOf } from '../../../src/system/process/processes.ts'
import { pause } from '../../support/harness/waiting.ts'
import { engineProcesses, identities, instanceProcesses, signalAll } from '../../support/region/instance-processes.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import type { Fault } from '../scenario.ts'
import type { OneCluster } from '../topologies/one-cluster.ts'

export interface ChaosRecord {
  /** Resolves when the chaos has lasted long enough. It continues until it is healed. */
  readonly elapsed: Promise<void>
  /** Workloads add functions that wait for their progress. Most events are followed by such a calm. */
  readonly calms: (() => Promise<unknown>)[]
}

/** The random choices for one event. */
interface Draw {
  readonly home: RegionHome
  readonly random: Random
  readonly status: RegionStatus
  readonly instance: InstanceStatus
  readonly zone: string
  /** The duration of a zone's fault. */
  readonly zoneMs: number
}

type Processes = (draw: Draw) => readonly ProcessIdentity[]
/** Events with the same lock do not overlap. */
type Event = readonly [weight: number, strike: (draw: Draw) => unknown, lock?: 'zones' | 'region']

const EVENTS_MIN = 5
const CALM_CHANCE = 0.6
const WRITER_CHANCE = 0.6
const ZONES = ['a', 'b', 'c']

const supervisor: Processes = ({ instance }) => identities([instance.pid])
const fileServer: Processes = ({ instance }) => identities([instance.serverPid])
const wholeInstance: Processes = ({ instance }) => instanceProcesses(instance)
const region: Processes = ({ status }) => identities([status.pid])
const agent: Processes = ({ home }) => identities(home.processes('agent-main.ts'))
const gateway: Processes = ({ home }) => identities(home.processes('gateway-main.ts'))
const storageZone: Processes = ({ status, zone }) =>
  identities([status.storageNodes.find((each) => each.zone === zone)?.pid ?? null])
const writerIn = (status?: RegionStatus) => status?.instances.find(({ role }) => role === 'writer')

async function suspend(processes: readonly ProcessIdentity[], ms: number): Promise<void> {
  signalAll(processes, 'SIGSTOP')
  await pause(ms)
  signalAll(processes, 'SIGCONT')
}

const kill = (find: Processes) => async (draw: Draw) => signalAll(find(draw), 'SIGKILL')
/** Some freezes are shorter, and some longer, than the time after which an unresponsive instance is replaced. */
const freeze = (find: Processes) => (draw: Draw) => suspend(find(draw), draw.random.magnitude(100, 9000))

const NODE_FAULTS = [
  { kind: 'cut' },
  { kind: 'slow-disk', percent: 50, msMin: 1, msMax: 40 },
  { kind: 'failing-disk', percent: 2 },
] as const

async function faultZones({ home, zoneMs }: Draw, zones: readonly string[], kind: (typeof NODE_FAULTS)[number]) {
  const fault: NodeFault = { ...kind, untilMs: Date.now() + zoneMs }
  for (const zone of zones)
    await askZone(join(home.root, 'zones', zone, 'control.sock'), { do: 'fault', node: null, fault })
  await pause(zoneMs)
}

async function killRegion(draw: Draw): Promise<void> {
  await kill(region)(draw)
  await pause(draw.random.below(2500))
  await draw.home.up()
}

function failOver({ home, random, status }: Draw): Promise<unknown> {
  const readers = status.instances.filter(({ role }) => role === 'reader')
  const target = readers.length > 0 && random.chance(0.5) ? ['--to', random.pick(readers).name] : []
  return home.borealis('failover', 'demo', ...target)
}

/** Kills the writer. Its successor's first checkpoint then takes so long that it returns as a reader meanwhile. */
async function slowFirstCheckpoint({ home, random, status }: Draw): Promise<void> {
  const killed = writerIn(status)
  signalAll(identities([killed?.pid ?? null]), 'SIGKILL')
  for (const endMs = performance.now() + random.magnitude(8000, 20_000); performance.now() < endMs; await pause(3)) {
    const writer = writerIn(await home.status().catch(() => undefined))
    const processes = writer && writer.name !== killed?.name ? engineProcesses(writer.enginePid) : []
    const checkpointer = processes.filter(({ pid }) => titleOf(pid).includes(': checkpointer'))
    await suspend(checkpointer, 300)
  }
}

const killInFailover = (draw: Draw) =>
  Promise.all([failOver(draw), pause(draw.random.below(1500)).then(() => killRegion(draw))])
const otherZones = ({ zone }: Draw) => ZONES.filter((each) => each !== zone)

const EVENTS: Readonly<Record<string, Event>> = {
  killSupervisor: [5, kill(supervisor)],
  killEngine: [2, kill(({ instance }) => identities([instance.enginePid]))],
  killFileServer: [2, kill(fileServer)],
  killInstance: [3, kill(wholeInstance)],
  freezeSupervisor: [3, freeze(supervisor)],
  freezeEngine: [2, freeze(({ instance }) => engineProcesses(instance.enginePid))],
  freezeFileServer: [2, freeze(fileServer)],
  freezeInstance: [2, freeze(wholeInstance)],
  killZone: [3, (draw) => kill(storageZone)(draw).then(() => pause(draw.zoneMs)), 'zones'],
  freezeZone: [3, (draw) => suspend(storageZone(draw), draw.zoneMs), 'zones'],
  faultZone: [3, (draw) => faultZones(draw, [draw.zone], draw.random.pick(NODE_FAULTS)), 'zones'],
  loseQuorum: [1, (draw) => faultZones(draw, otherZones(draw), { kind: 'cut' }), 'zones'],
  killRegion: [2, killRegion, 'region'],
  killRegionInFailover: [2, killInFailover, 'region'],
  freezeRegion: [1, freeze(region), 'region'],
  killAgent: [2, kill(agent)],
  freezeAgent: [1, freeze(agent)],
  killGateway: [1, kill(gateway)],
  freezeGateway: [1, freeze(gateway)],
  failOver: [4, failOver],
  slowFirstCheckpoint: [3, slowFirstCheckpoint],
  reboot: [1, ({ home, instance }) => home.borealis('instance', 'reboot', instance.name)],
  patch: [1, ({ home }) => home.borealis('patch', 'demo')],
}
const WEIGHTS = Object.fromEntries(Object.entries(EVENTS).map(([name, [weight]]) => [name, weight]))
/** These need no current status, so they also strike while the region is down. */
const WITHOUT_REGION = /(?:Agent|Gateway)$/

export const chaos = (defaultMs: number): Fault<OneCluster, ChaosRecord> => ({
  name: 'random faults',
  async inject({ home }, choices) {
    const endMs = performance.now() + Number(process.env.BOREALIS_CHAOS_MS ?? defaultMs)
    const [locks, strikes, calms] = [new Set<unknown>(), [] as unknown[], [] as ChaosRecord['calms']]
    const elapsed = Promise.withResolvers<void>()
    let status = await home.status()
    let isHealed = false
    let succeeded = 0

    /** @param random belongs to this event, so that skipping it does not change the later ones */
    async function begin(name: string, random: Random): Promise<void> {
      const [, strike, lock = Symbol()] = EVENTS[name]!
      const current = await home.status().catch(() => undefined)
      if (locks.has(lock) || (current === undefined && !WITHOUT_REGION.test(name))) return
      status = current ?? status
      const instance = (random.chance(WRITER_CHANCE) && writerIn(status)) || random.pick(status.instances)
      const draw = { home, random, status, instance, zone: random.pick(ZONES), zoneMs: random.between(100, 5000) }
      console.log(`${new Date().toISOString()} ${name} (${instance.role} ${instance.name}, zone ${draw.zone})`)
      locks.add(lock)
      const struck = Promise.try(strike, draw).then(
        () => succeeded++,
        (error) => console.log(`${name}: ${error}`),
      )
      strikes.push(struck.finally(() => locks.delete(lock)))
    }

    async function repeat(): Promise<void> {
      for (; !isHealed; await pause(choices.below(2000))) {
        await begin(choices.weighted(WEIGHTS), choices.fork('event'))
        if (choices.chance(CALM_CHANCE)) await Promise.all(calms.map((wait) => wait()))
        if (performance.now() > endMs && succeeded >= EVENTS_MIN) elapsed.resolve()
      }
    }
    const ended = repeat()
    ended.catch(elapsed.reject)
    const heal = async () => {
      isHealed = true
      await Promise.allSettled([ended])
      await Promise.all(strikes)
      await ended
    }
    return { elapsed: elapsed.promise, calms, heal }
  },
})

/** Longer than the time after which an unresponsive instance is replaced. */
const SINGLE_FAULT_MS = 15_000

/** A fault that strikes nothing would report no downtime. */
const killSurely = (find: Processes) => (draw: Draw) => {
  assert.notEqual(find(draw).length, 0, 'there is no such process')
  return kill(find)(draw)
}

/** Those that restart a long-lived process come last, so that a leak has time to show. */
export const SINGLE_FAULTS: Readonly<Record<string, (draw: Draw) => unknown>> = {
  failover: ({ home }) => home.succeeds('failover', 'demo'),
  'writer-crash': killSurely(wholeInstance),
  'engine-crash': killSurely(({ instance }) => identities([instance.enginePid])),
  'file-server-crash': killSurely(fileServer),
  'writer-hang': (draw) => suspend(wholeInstance(draw), SINGLE_FAULT_MS),
  'reader-crash': killSurely(({ status }) =>
    status.instances.filter(({ role }) => role === 'reader').flatMap(instanceProcesses),
  ),
  'zone-partition': (draw) => faultZones(draw, [draw.zone], { kind: 'cut' }),
  'zone-hang': (draw) => suspend(storageZone(draw), SINGLE_FAULT_MS),
  'zone-crash': killSurely(storageZone),
  'gateway-crash': killSurely(gateway),
  'proxy-crash': killSurely(({ home }) => identities(home.processes('pool-main.ts'))),
  'manager-crash': killRegion,
}

export interface SingleFaultRecord {
  readonly startMs: number
}

/** @param name a key of `SINGLE_FAULTS`. The fault has ended when it is injected */
export function singleFault(name: string): Fault<OneCluster, SingleFaultRecord> {
  const strike =
    SINGLE_FAULTS[name] ?? assert.fail(`unknown fault ${name}: use ${Object.keys(SINGLE_FAULTS).join(', ')}`)
  return {
    name,
    async inject({ home }, random) {
      const [status, instance, startMs] = [await home.status(), await home.writer(), Date.now()]
      console.log(new Date(startMs).toISOString(), name)
      await strike({ home, random, status, instance, zone: random.pick(ZONES), zoneMs: SINGLE_FAULT_MS })
      return { startMs, heal: () => {} }
    },
  }
}
