/** Keeps the agents and the members of etcd in line with the recorded machines, and keeps the right ones as managers. */
import { setTimeout as pause } from 'node:timers/promises'
import { addEtcdMember, removeEtcdMember, untilMemberWorks } from '../../host/etcd/etcd-members.ts'
import { hasDnsName } from '../../host/peers/host-addresses.ts'
import { readManagerKeys } from '../../host/peers/manager-keys.ts'
import { usesExternalEtcd } from '../../host/peers/open-etcd.ts'
import { differingSettings } from '../../host/peers/shared-settings.ts'
import { AgentUnreachable } from '../../host/remote/remote-agent.ts'
import {
  type MachineList,
  type MachineRecord,
  machineList,
  machineOf,
  saveMachineList,
} from '../../records/machines/machine-records.ts'
import type { Barrier } from '../../system/barrier.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Region } from '../region.ts'
import type { LogReader } from '../storage/record-formats.ts'
import { nextManagerChange, removedMachines, wantedManagers } from './machine-plan.ts'

const STEP_MS = 250
/** A change of etcd that takes longer is planned again: a machine may have become silent meanwhile. */
const ETCD_CHANGE = { timeoutMs: 15_000 }

/** The answer of an agent that has got a membership. */
interface Delivery {
  /** The request, as JSON. */
  readonly request: string
  readonly version: string
  readonly differingSettings: readonly string[]
  /** The former machines, which its relay refuses. */
  readonly removed: readonly string[]
  /** Missing for an agent of a version that does not revoke certificates. */
  readonly canRevoke?: true
  /** Missing for an agent of a version without maintenance mode. */
  readonly hasMaintenanceMode?: true
  /** Missing for an agent of a version that needs IP addresses. */
  readonly hasDnsNames?: true
  /** @see NodeStatus.recordFormat */
  readonly recordFormat?: number
}

/**
 * How far a machine is with refusing a removed one. `silent`: it does not respond. `unsupported`: its relay refuses the machine, but
 * its version of Borealis cannot make etcd do so.
 */
export type Revocation = 'done' | 'pending' | 'silent' | 'unsupported'

export class MembershipLoop {
  readonly #region: Pick<Region, 'home' | 'store' | 'machines' | 'maintenanceMode'>
  readonly #barrier: Barrier
  readonly #say: (line: string) => void
  readonly #stopped = new AbortController()
  /** The last delivery to each machine since its agent has connected. */
  readonly #delivered = new Map<string, Delivery>()
  /** The last failure of each machine, until its step succeeds. */
  readonly #failures = new Map<string, string>()
  /** The managers whose member of etcd was restarted, and has not been seen to work since. */
  readonly #restarting = new Set<string>()
  /** The managers that are known to vote in etcd. */
  readonly #voters = new Set<string>()
  /** The deliveries whose removed machines the receiver's member of etcd is known to refuse. */
  readonly #enforced = new WeakSet<Delivery>()

  constructor(
    region: Pick<Region, 'home' | 'store' | 'machines' | 'maintenanceMode'>,
    barrier: Barrier,
    say: (line: string) => void,
  ) {
    this.#region = region
    this.#barrier = barrier
    this.#say = say
    region.machines.subscribe((name, { event }) => {
      if (event === 'state' || event === 'silent') this.#delivered.delete(name)
    })
  }

  get list(): MachineList {
    const list = machineList(this.#region.store.database)
    if (list === undefined) throw new Error('the control plane has no list of hosts')
    return list
  }

  /** Whether the machine's agent answers, and has got a membership. */
  readonly answers = (name: string): boolean => this.#delivered.has(name)

  /** Whether the managers are as they should be, and all that answer vote in etcd. */
  get isSettled(): boolean {
    const { machines } = this.list
    const isMissing = ({ name, isManager }: MachineRecord) => isManager && this.answers(name) && !this.#voters.has(name)
    return (
      nextManagerChange(machines, this.answers, this.#region.maintenanceMode.covers) === undefined &&
      !machines.some(isMissing)
    )
  }

  /** @returns the version of Borealis on a machine, and what an operator has to correct there */
  describe(name: string): { readonly version: string | null; readonly problems: readonly string[] } {
    const { version = null, differingSettings = [] } = this.#delivered.get(name) ?? {}
    const problems = differingSettings.map((setting) => `${setting} differs from that of the active manager`)
    const failure = this.#failures.get(name)
    return { version, problems: failure === undefined ? problems : [failure, ...problems] }
  }

  /** The managers that respond, and would ignore maintenance mode after a takeover. */
  get managersWithoutMaintenanceMode(): string[] {
    const isOlder = (name: string): boolean => this.answers(name) && !this.#delivered.get(name)?.hasMaintenanceMode
    return this.list.machines.flatMap(({ name, isManager }) => (isManager && isOlder(name) ? name : []))
  }

  /** Whether a machine is known to accept hosts with DNS names. */
  acceptsDnsNames({ name }: MachineRecord): boolean {
    return this.list.machines.some(hasDnsName) || this.#delivered.get(name)?.hasDnsNames === true
  }

  readonly logReaders = (): LogReader[] => this.list.machines.map(({ name }) => this.#delivered.get(name))

  /** Tells whether a machine refuses the former machine `removed`. */
  revocation({ name, isManager }: MachineRecord, removed: string): Revocation {
    const delivery = this.#delivered.get(name)
    if (this.#region.machines.isSilent(name)) return 'silent'
    if (delivery?.removed.includes(removed) !== true) return 'pending'
    if (!isManager || usesExternalEtcd(this.#region.home) || this.#enforced.has(delivery)) return 'done'
    return delivery.canRevoke ? 'pending' : 'unsupported'
  }

  /** Records other machines. Resolves when the agents that answer have them. */
  async change(machines: readonly MachineRecord[], joined = this.list.joined): Promise<void> {
    saveMachineList(this.#region.store.database, { ...this.list, version: this.list.version + 1, joined, machines })
    const isRemoved = (name: string): boolean => !machines.some((each) => each.name === name)
    const removed = this.#region.machines.list().filter(({ name }) => isRemoved(name))
    // A machine that was removed stops when it gets a membership without itself.
    await Promise.all(removed.map(({ name }) => this.#deliver(name)))
    for (const { name } of removed) for (const each of [this.#delivered, this.#failures]) each.delete(name)
    this.#region.machines.set(this.list.machines.map(machineOf))
    await Promise.all(machines.filter(({ name }) => this.answers(name)).map(({ name }) => this.#deliver(name)))
  }

  update(name: string, change: Partial<MachineRecord>): Promise<void> {
    return this.change(this.list.machines.map((each) => (each.name === name ? { ...each, ...change } : each)))
  }

  start(): void {
    // A change of etcd waits for agents, so these do not wait for each other.
    void this.#repeat(() => Promise.all(this.list.machines.map(({ name }) => this.#deliver(name))))
    // A member must not restart while the quorum changes.
    void this.#repeat(() => this.#revokeInEtcd().then(() => this.#step()))
  }

  stop(): void {
    this.#stopped.abort()
  }

  async #repeat(work: () => Promise<unknown>): Promise<void> {
    for (; !this.#stopped.signal.aborted; await pause(STEP_MS))
      await work().catch((error: unknown) => this.#fail(this.#region.machines.self, error))
  }

  #fail(name: string, error: unknown): void {
    const message = messageOf(error)
    if (this.#stopped.signal.aborted || this.#failures.get(name) === message) return
    this.#failures.set(name, message)
    this.#say(`host ${name}: ${message}`)
  }

  async #deliver(self: string): Promise<void> {
    const { home, machines } = this.#region
    if (machines.isSilent(self)) return
    const { version, machines: records } = this.list
    const isManager = records.some((each) => each.name === self && each.isManager)
    const removed = removedMachines(this.list)
    const argument = {
      membership: { version, self, machines: records.map(machineOf) },
      keys: isManager ? readManagerKeys(home) : null,
      removed,
    }
    const request = JSON.stringify(argument)
    if (this.#delivered.get(self)?.request === request) return
    try {
      const { settings, ...answer } = await machines.agent(self).request('setMembership', argument)
      this.#recordGroupRoutes(self, answer.hasGroupRoutes === true)
      this.#delivered.set(self, { request, removed, ...answer, differingSettings: differingSettings(settings) })
      this.#failures.delete(self)
    } catch (error) {
      if (!(error instanceof AgentUnreachable)) this.#fail(self, error)
    }
  }

  /** Multi-master clusters can then be created and restored while a machine is down. */
  #recordGroupRoutes(name: string, hasThem: boolean): void {
    const { list } = this
    const { withGroupRoutes: before = [] } = list
    if (before.includes(name) === hasThem) return
    const withGroupRoutes = hasThem ? [...before, name] : before.filter((each) => each !== name)
    saveMachineList(this.#region.store.database, { ...list, withGroupRoutes })
  }

  async #step(): Promise<void> {
    const { machines } = this.list
    const arrived = machines.find(({ name, stage }) => stage === 'joining' && this.answers(name))
    if (arrived !== undefined) {
      this.#say(`host ${arrived.name} has joined the region, in zone ${arrived.zone}`)
      return this.update(arrived.name, { stage: 'active' })
    }
    // A new manager has not heard from all agents yet.
    if (machines.some(({ name }) => !this.answers(name) && !this.#isKnownToFail(name))) return
    const wanted = wantedManagers(machines, this.answers, this.#region.maintenanceMode.covers)
    const missing = machines.find(
      ({ name, isManager }) => isManager && wanted.includes(name) && this.answers(name) && !this.#voters.has(name),
    )
    if (missing !== undefined) return this.#changeEtcd(missing, true)
    const change = nextManagerChange(machines, this.answers, this.#region.maintenanceMode.covers)
    const machine = machines.find(({ name }) => name === change?.machine)
    if (machine === undefined) return
    // The agent runs a member only while its machine is recorded as a manager, so that must cover all the time in which it votes.
    if (machine.isManager) await this.#changeEtcd(machine, false)
    else await this.update(machine.name, { isManager: true })
  }

  /** Restarts the members of etcd that still accept a removed machine, one after the other so that the quorum is kept. */
  async #revokeInEtcd(): Promise<void> {
    const { home, machines } = this.#region
    if (usesExternalEtcd(home)) return
    for (const record of this.list.machines.filter(({ isManager }) => isManager)) {
      const { name } = record
      const delivery = this.#delivered.get(name)
      if (!delivery?.canRevoke || delivery.removed.length === 0 || this.#enforced.has(delivery)) continue
      try {
        await this.#barrier()
        if (await machines.agent(name).request('renewEtcdTrust', {})) this.#restarting.add(name)
        if (this.#restarting.has(name)) await untilMemberWorks(home, machineOf(record), ETCD_CHANGE)
        this.#restarting.delete(name)
        this.#enforced.add(delivery)
        this.#failures.delete(name)
      } catch (error) {
        if (!(error instanceof AgentUnreachable)) return this.#fail(name, error)
      }
    }
  }

  #isKnownToFail(name: string): boolean {
    return this.#region.machines.isSilent(name) || this.#failures.has(name)
  }

  async #changeEtcd(record: MachineRecord, isMember: boolean): Promise<void> {
    const { name } = record
    try {
      await this.#barrier()
      this.#voters.delete(name)
      await (isMember ? addEtcdMember : removeEtcdMember)(this.#region.home, machineOf(record), ETCD_CHANGE)
      this.#failures.delete(name)
    } catch (error) {
      return this.#fail(name, error)
    }
    if (isMember) this.#voters.add(name)
    else await this.update(name, { isManager: false })
  }
}
