/**
 * Injects faults and operations into a cluster: processes are killed or frozen, zones fail or are disconnected, roles
 * change, code is replaced, and the region itself is killed. Events may overlap, but at most one of them affects storage
 * zones at a time.
 */
import { join } from 'node:path'
import type { Random } from '../../../sim/random.ts'
import type { InstanceStatus, RegionStatus } from '../../../src/region/status/region-status.ts'
import type { NodeFault } from '../../../src/storage/zone/node-faults.ts'
import { askZone } from '../../../src/storage/zone/real-zone-client.ts'
import type { ProcessIdentity } from '../../../src/system/process/process-identity.ts'
import { titleOf } from '../../../src/system/process/processes.ts'
import { pause } from '../harness/waiting.ts'
import { engineProcesses, identities, instanceProcesses, signalAll } from '../region/instance-processes.ts'
import type { RegionHome } from '../region/region-home.ts'

/** Events with their relative frequency. */
const EVENTS = {
  killInstance: 5,
  killEngine: 2,
  killFileServer: 2,
  /** All processes of an instance at once, as when its machine is lost. */
  killAll: 3,
  freezeInstance: 3,
  freezeEngine: 2,
  freezeFileServer: 2,
  freezeAll: 2,
  killZone: 3,
  freezeZone: 3,
  faultZone: 3,
  /** Two of three zones are cut off, so that there is no write quorum. */
  loseQuorum: 1,
  killRegion: 2,
  freezeRegion: 1,
  killAgent: 2,
  freezeAgent: 1,
  /** The gateway runs the load balancer of the reader endpoint. */
  killGateway: 1,
  freezeGateway: 1,
  failover: 4,
  /** After a failover, the first checkpoint takes so long that the old writer returns as a reader before its end. */
  slowFirstCheckpoint: 3,
  /** The region is killed while it carries out a decision that it has just recorded. */
  failoverAndKillRegion: 2,
  reboot: 1,
  patch: 1,
} as const
type EventName = keyof typeof EVENTS

/** The probability that an event affects the writer, which is higher than for other instances. */
const WRITER_CHANCE = 0.6
/** Some are shorter and some longer than the time after which a silent instance is replaced. */
const FREEZE_MS = { min: 100, max: 9000 }
const ZONE_MS_MAX = 5000
const REGION_DOWN_MS_MAX = 2500
/** Enough time to replace an instance, and for the old one to return. */
const SLOW_CHECKPOINT_MS = { min: 8000, max: 20_000 }
/** A checkpointer is slowed down by stopping and continuing it in turns. */
const STOPPED_MS = 300
const RUNNING_MS = 3
const ZONES = ['a', 'b', 'c'] as const

const isCheckpointer = ({ pid }: ProcessIdentity): boolean => titleOf(pid).includes(': checkpointer')

export class ChaosEvents {
  readonly #home: RegionHome
  readonly #cluster: string
  readonly #random: Random
  readonly #print: (line: string) => void
  readonly #weights: Readonly<Record<string, number>>
  readonly #pending = new Set<Promise<void>>()
  #isZoneFaulty = false
  #isRegionDown = false
  readonly counts: Partial<Record<EventName, number>> = {}
  /** Output of commands that failed. */
  readonly refusals: string[] = []

  /** @param omitted events that the engine does not have */
  constructor(
    home: RegionHome,
    cluster: string,
    random: Random,
    print: (line: string) => void,
    omitted: readonly string[] = [],
  ) {
    this.#home = home
    this.#cluster = cluster
    this.#random = random
    this.#print = print
    this.#weights = Object.fromEntries(Object.entries(EVENTS).filter(([name]) => !omitted.includes(name)))
  }

  /** Starts a random event. Temporary faults end without another call. */
  async injectEvent(): Promise<void> {
    const name = this.#random.weighted(this.#weights) as EventName
    // Each event has its own random source, so that skipping one does not change the following ones.
    const random = this.#random.fork(name)
    const status = await this.#home.status().catch(() => undefined)
    const what = this.#begin(name, random, status)
    if (what === undefined) return
    this.counts[name] = (this.counts[name] ?? 0) + 1
    this.#print(`${name}${what.target === '' ? '' : ` ${what.target}`}`)
    const done = what.done.catch((error: unknown) => this.#print(`${name}: ${error}`))
    this.#pending.add(done)
    void done.finally(() => this.#pending.delete(done))
  }

  /** Resolves when all temporary faults and commands have ended. */
  async settle(): Promise<void> {
    while (this.#pending.size > 0) await Promise.all(this.#pending)
  }

  #begin(
    name: EventName,
    random: Random,
    status: RegionStatus | undefined,
  ): { readonly target: string; readonly done: Promise<void> } | undefined {
    const instances = status?.instances.filter(({ cluster }) => cluster === this.#cluster) ?? []
    const writer = instances.find(({ role }) => role === 'writer')
    const some =
      writer !== undefined && random.chance(WRITER_CHANCE) ? writer : instances.at(random.below(instances.length))
    const freezeMs = random.magnitude(FREEZE_MS.min, FREEZE_MS.max)
    const zone = random.pick(ZONES)
    const toInstance = (act: (instance: InstanceStatus) => Promise<void>) =>
      some && { target: `${some.name} (${some.role}, ${some.state})`, done: act(some) }
    const kill = (processes: readonly ProcessIdentity[]) => Promise.resolve(signalAll(processes, 'SIGKILL'))
    const freeze = (processes: readonly ProcessIdentity[]) => this.#freeze(processes, freezeMs)
    switch (name) {
      case 'killInstance':
        return toInstance(({ pid }) => kill(identities([pid])))
      case 'killEngine':
        return toInstance(({ enginePid }) => kill(identities([enginePid])))
      case 'killFileServer':
        return toInstance(({ serverPid }) => kill(identities([serverPid])))
      case 'killAll':
        return toInstance((each) => kill(instanceProcesses(each)))
      case 'freezeInstance':
        return toInstance(({ pid }) => freeze(identities([pid])))
      case 'freezeEngine':
        return toInstance(({ enginePid }) => freeze(engineProcesses(enginePid)))
      case 'freezeFileServer':
        return toInstance(({ serverPid }) => freeze(identities([serverPid])))
      case 'freezeAll':
        return toInstance((each) => freeze(instanceProcesses(each)))
      case 'killZone':
      case 'freezeZone':
      case 'faultZone': {
        const pid = status?.storageNodes.find((node) => node.zone === zone)?.pid ?? null
        if (this.#isZoneFaulty || pid === null) return undefined
        return { target: zone, done: this.#disturbZone(name, zone, identities([pid]), random) }
      }
      case 'loseQuorum': {
        if (this.#isZoneFaulty || status === undefined) return undefined
        const lost = ZONES.filter((each) => each !== zone)
        return { target: lost.join(' and '), done: this.#loseQuorum(lost, random.between(FREEZE_MS.min, ZONE_MS_MAX)) }
      }
      case 'killRegion':
      case 'freezeRegion': {
        if (this.#isRegionDown || status === undefined) return undefined
        const region = identities([status.pid])
        return { target: '', done: name === 'killRegion' ? this.#killRegion(region, random) : freeze(region) }
      }
      case 'killAgent':
        return { target: '', done: kill(identities(this.#home.processes('agent-main.ts'))) }
      case 'freezeAgent':
        return { target: '', done: freeze(identities(this.#home.processes('agent-main.ts'))) }
      case 'killGateway':
        return { target: '', done: kill(identities(this.#home.processes('gateway-main.ts'))) }
      case 'freezeGateway':
        return { target: '', done: freeze(identities(this.#home.processes('gateway-main.ts'))) }
      case 'failover':
        return { target: '', done: this.#failover(random, instances) }
      case 'slowFirstCheckpoint': {
        if (writer === undefined) return undefined
        const ms = random.magnitude(SLOW_CHECKPOINT_MS.min, SLOW_CHECKPOINT_MS.max)
        signalAll(identities([writer.pid]), 'SIGKILL')
        return { target: `${writer.name} for ${ms} ms`, done: this.#slowCheckpoints(writer.name, ms) }
      }
      case 'failoverAndKillRegion': {
        if (this.#isRegionDown || status === undefined) return undefined
        void this.#failover(random, instances)
        const killed = pause(random.below(1500)).then(() => this.#killRegion(identities([status.pid]), random))
        return { target: '', done: killed }
      }
      case 'reboot':
        return some && { target: some.name, done: this.#command('instance', 'reboot', some.name) }
      case 'patch':
        return { target: '', done: this.#command('patch', this.#cluster) }
    }
  }

  async #freeze(processes: readonly ProcessIdentity[], ms: number): Promise<void> {
    signalAll(processes, 'SIGSTOP')
    await pause(ms)
    signalAll(processes, 'SIGCONT')
  }

  /** Slows down the checkpointer of every new writer, but not of the one that was killed. */
  async #slowCheckpoints(killed: string, ms: number): Promise<void> {
    for (const end = performance.now() + ms; performance.now() < end; ) {
      const status = await this.#home.status().catch(() => undefined)
      const writer = status?.instances.find(({ cluster, role }) => cluster === this.#cluster && role === 'writer')
      const isNew = writer !== undefined && writer.name !== killed
      const checkpointer = isNew ? engineProcesses(writer.enginePid).filter(isCheckpointer) : []
      await this.#freeze(checkpointer, STOPPED_MS)
      await pause(RUNNING_MS)
    }
  }

  async #disturbZone(
    name: 'killZone' | 'freezeZone' | 'faultZone',
    zone: string,
    processes: readonly ProcessIdentity[],
    random: Random,
  ): Promise<void> {
    this.#isZoneFaulty = true
    const ms = random.between(FREEZE_MS.min, ZONE_MS_MAX)
    try {
      if (name === 'killZone') signalAll(processes, 'SIGKILL')
      else if (name === 'freezeZone') return await this.#freeze(processes, ms)
      else await this.#fault(zone, ms, random)
      // The region restarts the zone, which then copies the records that it missed.
      await pause(ms)
    } finally {
      this.#isZoneFaulty = false
    }
  }

  /** Injects a fault into the network links or disks of all nodes of a zone. */
  async #fault(zone: string, ms: number, random: Random): Promise<void> {
    const untilMs = Date.now() + ms
    const faults: readonly NodeFault[] = [
      { kind: 'cut', untilMs },
      { kind: 'slow-disk', percent: 50, msMin: 1, msMax: 40, untilMs },
      { kind: 'failing-disk', percent: 2, untilMs },
    ]
    const fault = random.pick(faults)
    this.#print(`  ${fault.kind} for ${ms} ms`)
    await this.#injectFault(zone, fault)
  }

  async #injectFault(zone: string, fault: NodeFault): Promise<void> {
    await askZone(join(this.#home.root, 'zones', zone, 'control.sock'), { do: 'fault', node: null, fault })
  }

  async #loseQuorum(zones: readonly string[], ms: number): Promise<void> {
    this.#isZoneFaulty = true
    try {
      const untilMs = Date.now() + ms
      await Promise.all(zones.map((zone) => this.#injectFault(zone, { kind: 'cut', untilMs })))
      await pause(ms)
    } finally {
      this.#isZoneFaulty = false
    }
  }

  async #killRegion(region: readonly ProcessIdentity[], random: Random): Promise<void> {
    if (this.#isRegionDown) return
    this.#isRegionDown = true
    try {
      signalAll(region, 'SIGKILL')
      await pause(random.below(REGION_DOWN_MS_MAX))
      await this.#home.up()
    } finally {
      this.#isRegionDown = false
    }
  }

  /** Fails if the region is down, or if no reader can take over. */
  async #command(...args: readonly string[]): Promise<void> {
    const { status, output } = await this.#home.borealis(...args)
    if (status !== 0) this.refusals.push(`${args.join(' ')}: ${output.trim()}`)
  }

  #failover(random: Random, instances: readonly InstanceStatus[]): Promise<void> {
    const readers = instances.filter(({ role }) => role === 'reader')
    const to = readers.length > 0 && random.chance(0.5) ? ['--to', random.pick(readers).name] : []
    return this.#command('failover', this.#cluster, ...to)
  }
}
