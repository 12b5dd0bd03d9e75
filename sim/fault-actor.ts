/** Injects faults at random times, within the limits of `fault-limits.ts`, and ends them after a while. */
import { segmentFolder } from '../src/storage/segment/segment-manifest.ts'
import type { DamageReport } from './disk.ts'
import { isLayerFile } from './disk-observer.ts'
import { CRASH_MOMENTS } from './effects.ts'
import { ZONES } from './fleet.ts'
import type { NodeHost } from './node-host.ts'
import type { Random } from './random.ts'
import type { Simulation } from './simulation.ts'
import type { Fault } from './swarm.ts'

/** A planned crash happens within this many effects. Starting a node has about thirty, an append has one. */
const EFFECTS_MAX = 120

export class FaultActor {
  readonly #simulation: Simulation
  readonly #random: Random
  #state: 'waiting' | 'running' | 'stopped' = 'waiting'

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#random = simulation.random.fork('faults')
  }

  get isRunning(): boolean {
    return this.#state === 'running'
  }

  start(): void {
    this.#state = 'running'
    this.#injectLater()
  }

  /** Injects no more faults, and ends current ones. */
  stop(): void {
    this.#state = 'stopped'
    const { fleet, network, store } = this.#simulation
    network.healAll()
    store.state = 'available'
    this.#simulation.volumeKeys?.stop()
    for (const host of fleet.hosts) {
      const { disk } = host.options
      disk.slowdown = 1
      disk.ballastBytes = 0
      disk.cancelMisdirection()
      host.crashAt(Number.POSITIVE_INFINITY, 'before')
      fleet.startLater(host, 0)
    }
    for (const client of this.#simulation.clients) client.crashAt(Number.POSITIVE_INFINITY, 'before')
  }

  #injectLater(): void {
    const { faultEveryUs, faults } = this.#simulation.swarm
    if (faultEveryUs === undefined) return
    this.#simulation.events.after(this.#random.between(0, 2 * faultEveryUs), () => {
      if (this.#state !== 'running') return
      const fault = this.#random.weighted(faults)
      if (this.#inject(fault)) {
        this.#simulation.count(`fault: ${fault}`)
        this.#simulation.trace.line('fault', fault)
      }
      this.#injectLater()
    })
  }

  /** Ends a fault after a random time. */
  #endLater(end: () => void): void {
    this.#simulation.events.after(this.#random.between(1, this.#simulation.swarm.faultUsMax), () => {
      if (this.#state === 'running') end()
    })
  }

  #restart(host: NodeHost): void {
    this.#simulation.fleet.startLater(host, this.#random.between(1, this.#simulation.swarm.faultUsMax))
  }

  /** @returns false when the fault is not possible now */
  #inject(fault: Fault): boolean {
    const { fleet, network, store } = this.#simulation
    const host = this.#random.pick(fleet.hosts)
    const { disk } = host.options
    switch (fault) {
      case 'crashProcess':
      case 'cutPower':
        if (host.state === 'down') return false
        // Half of the processes shut down cleanly and save their memory for the next start.
        if (fault === 'crashProcess' && host.effects % 2 === 0) host.stop()
        else host.crash(fault === 'cutPower' ? 'power' : 'process')
        this.#restart(host)
        return true
      case 'crashAtEffect':
        host.crashAt(host.effects + this.#random.magnitude(1, EFFECTS_MAX), this.#random.pick(CRASH_MOMENTS))
        return true
      case 'loseZone':
        return this.#loseZone()
      case 'loseDisk':
        return this.#loseDisks([host])
      case 'rot':
      case 'unreadable':
      case 'misdirect':
        return this.#damage(fault, host)
      case 'rotCopies':
        return this.#rotCopies()
      case 'slowDisk':
        disk.slowdown = this.#random.magnitude(2, 100)
        this.#endLater(() => {
          disk.slowdown = 1
        })
        return true
      case 'fullDisk':
        disk.ballastBytes = Math.max(0, disk.freeBytes() - this.#random.pick([0, 4_096, 65_536, 1 << 20]))
        this.#endLater(() => {
          disk.ballastBytes = 0
        })
        return true
      case 'registryOutage':
        store.state = 'unavailable'
        this.#endLater(() => {
          store.state = 'available'
        })
        return true
      case 'crashClient':
        return this.#crashClient()
      case 'clockJump': {
        if (this.#simulation.clients.size === 0) return false
        const client = this.#random.pick([...this.#simulation.clients])
        client.clock.jump(this.#random.pick([-100_000, -1_000, 1_000, 30_000, 100_000]))
        this.#simulation.clocksJumped = true
        return true
      }
      case 'reset': {
        const open = network.openConnections
        if (open.length === 0) return false
        network.reset(this.#random.pick(open))
        return true
      }
      default:
        return this.#cut(fault, host.name)
    }
  }

  #loseZone(): boolean {
    const { fleet } = this.#simulation
    const zone = this.#random.pick(ZONES)
    const hosts = fleet.hosts.filter(({ options }) => options.config.zone === zone)
    if (this.#random.chance(0.2) && this.#loseDisks(hosts)) return true
    for (const host of hosts) {
      host.crash('power')
      this.#restart(host)
    }
    return true
  }

  /** Replaces the disks of nodes by empty ones. */
  #loseDisks(hosts: readonly NodeHost[]): boolean {
    const { fleet, faultLimits } = this.#simulation
    fleet.updateGoodCopies()
    if (!faultLimits.canDamageAll(hosts.map(({ options }) => options.config.node))) return false
    for (const host of hosts) {
      host.crash('power')
      fleet.replaceDisk(host)
      this.#restart(host)
    }
    return true
  }

  #damage(fault: 'rot' | 'unreadable' | 'misdirect', host: NodeHost): boolean {
    const { fleet, faultLimits } = this.#simulation
    const { disk } = host.options
    fleet.updateGoodCopies()
    if (fault === 'misdirect') {
      if (!faultLimits.canDamage(host.options.config.node)) return false
      disk.misdirectNext()
      fleet.markDamaged(host)
      return true
    }
    // Prefer files with data to preallocated space.
    const kind = this.#random.pick(['log/', 'segments/', 'segments/', ''])
    const chooses = (path: string): boolean => path.startsWith(kind)
    return this.#acceptDamage(host, fault === 'rot' ? disk.rot(chooses) : disk.makeUnreadable(chooses))
  }

  /** Corrupts a layer of each full copy of a group, at different places. */
  #rotCopies(): boolean {
    const { fleet, watch } = this.#simulation
    const groups = watch.groups()
    if (groups.length === 0) return false
    const { config, segment } = this.#random.pick(groups)
    const folder = segmentFolder(segment.volume, segment.group)
    fleet.updateGoodCopies()
    let damaged = 0
    for (const { node, kind } of config.members) {
      if (kind !== 'full') continue
      const host = fleet.hostOf(node)
      const report = host.options.disk.rot((path) => path.startsWith(`${folder}/`) && isLayerFile(path))
      if (this.#acceptDamage(host, report)) damaged++
    }
    if (damaged > 1) this.#simulation.count(`${damaged} copies damaged at once`)
    return damaged > 0
  }

  /** Undoes damage that exceeds the limits. @returns whether the damage stays */

  #acceptDamage(host: NodeHost, report: DamageReport | undefined): boolean {
    if (report === undefined) return false
    const { fleet, faultLimits, trace } = this.#simulation
    const isLayer = isLayerFile(report.path)
    if (isLayer ? !faultLimits.keepsBlocks : !faultLimits.canDamage(host.options.config.node)) {
      report.undo()
      return false
    }
    trace.line(host.name, `${report.kind} in ${report.path} at ${report.from}`)
    if (!isLayer) fleet.markDamaged(host)
    return true
  }

  #crashClient(): boolean {
    if (this.#simulation.clients.size === 0) return false
    const client = this.#random.pick([...this.#simulation.clients])
    if (this.#random.chance(0.5)) {
      client.crashAt(client.effects + this.#random.magnitude(1, EFFECTS_MAX), this.#random.pick(CRASH_MOMENTS))
    } else client.crash(this.#random.chance(0.5))
    return true
  }

  #cut(fault: 'isolateNode' | 'oneWayCut' | 'isolateZone' | 'swizzle', node: string): boolean {
    const { network, swarm } = this.#simulation
    const others = network.addresses.filter((address) => address !== node)
    if (fault === 'isolateNode') network.partition([node], others)
    else if (fault === 'oneWayCut') {
      const some = this.#random.subset(others)
      if (this.#random.chance(0.5)) network.partition([node], some, 'oneWay')
      else network.partition(some, [node], 'oneWay')
    } else if (fault === 'isolateZone') network.isolateZone(this.#random.pick(ZONES))
    else {
      network.swizzle(this.#random.subset(network.addresses, 0.3), Math.ceil(swarm.faultUsMax / 100))
      return true
    }
    this.#endLater(() => network.healAll())
    return true
  }
}
