/** Keeps the network table of every host current, and checks where it is in effect (docs/use/networks.md). */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { WatchedClusters } from '../../cluster/decisions/watched-clusters.ts'
import { LOGIN_SERVER_HOST } from '../../engine/logins/login-server-address.ts'
import { Broadcast } from '../../host/broadcast.ts'
import type { Machines } from '../../host/machines.ts'
import { etcdClientPort, etcdPeerPort, type Machine } from '../../host/peers/machine.ts'
import { canonicalAddress } from '../../network/addresses.ts'
import { reaches } from '../../network/reachability.ts'
import {
  type HostListener,
  type HostNetwork,
  NETWORK_MODES,
  type NetworkMode,
  type ProgramSource,
  type RegionTable,
} from '../../network/table.ts'
import { findMember, memberAccounts } from '../../records/accounts/member-accounts.ts'
import { readLoginPort } from '../../records/machines/login-port.ts'
import { readNetworkMode, saveNetworkMode } from '../../records/machines/network-mode.ts'
import { groupChanges } from '../../records/network/group-changes.ts'
import type { ProxyRecord } from '../../records/proxies/proxy-records.ts'
import { linkSettings } from '../../records/regions/paired-regions.ts'
import { within } from '../../system/time/within.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { apiAddress } from '../api/api-address.ts'
import type { IsolationStatus, ProgramPlacement } from '../messages/network-messages.ts'
import { MemberCache, type MemberSources } from './member-cache.ts'
import { RULES_MAX } from './rule-limit.ts'

export interface RegionNetworkOptions extends MemberSources {
  readonly control: MemberSources['control'] & Pick<WatchedClusters, 'onChange'>
  readonly hosts: MemberSources['hosts'] & { onChange(listener: (instance: string) => void): void }
  readonly machines: Machines
  readonly hasRelays: boolean
  readonly ipAddressOf: (machine: Machine) => string | undefined
  /** Called after each change of the table. */
  readonly onChange: () => void
  readonly say: (line: string) => void
}

/** Changes are combined, and stay out of the way of a failover's own requests. */
const DELAY_MS = 50
/** Hosts get the whole table each time, so the larger it is, the more changes are combined. */
const PAUSE_MS_PER_MEMBER = 0.25
/** New accounts, ports of the region and addresses of hosts are not announced. */
const CHECK_MS = 1000
/** A status does not wait until a lost host counts as unresponsive. */
const RESPONSE_MS_MAX = 1000
const OUTDATED = 'its version of Borealis has no network isolation: upgrade it'
const UNCONFIRMED = 'it has not confirmed the current rules'

export class RegionNetwork {
  readonly #options: RegionNetworkOptions
  readonly #members: MemberCache
  readonly #broadcast: Broadcast<'setNetworkTable'>
  /** The addresses and listeners that each host has reported, for the other hosts. */
  readonly #reported = new Map<string, HostNetwork>()
  #api: readonly HostListener[] = []
  #table: RegionTable | undefined
  #revision = ''
  #notBeforeMs = 0
  #delivered: Promise<void> = Promise.resolve()
  #problem: string | undefined
  #timer: NodeJS.Timeout | undefined
  /** undefined unless it runs. */
  #subscriptions: readonly (() => void)[] | undefined

  constructor(options: RegionNetworkOptions) {
    this.#options = options
    this.#members = new MemberCache(options)
    this.#broadcast = new Broadcast({ machines: options.machines, operation: 'setNetworkTable', say: options.say })
    // The writers of a multi-master cluster need a new member's port before that is told to join.
    options.hosts.onChange((name) => {
      if (options.hosts.seen().get(name)?.report?.group?.state === 'outside') this.update()
    })
  }

  /** @param api its `ADDRESS:PORT`; null: each host has its own */
  start(api: string | null): void {
    const { control, machines, hasRelays } = this.#options
    if (api !== null) {
      const { host, port } = apiAddress({ BOREALIS_API: api })
      this.#api = [{ address: canonicalAddress(host), port, service: 'API' }]
    }
    const updateSoon = (): void => this.#updateSoon()
    const check = (): void => {
      if (hasRelays) for (const { name } of machines.list()) void this.#hostProblem(name, false)
      updateSoon()
    }
    const timer = setInterval(check, CHECK_MS).unref()
    this.#subscriptions = [
      () => clearInterval(timer),
      control.onChange(updateSoon),
      control.store.onProxyChange(updateSoon),
      groupChanges.subscribe(control.store.database, () => {
        this.#members.invalidate()
        updateSoon()
      }),
    ]
    this.#members.invalidate()
    this.update()
    check()
  }

  /** Hosts keep their tables. */
  stop(): void {
    for (const unsubscribe of this.#subscriptions ?? []) unsubscribe()
    this.#subscriptions = undefined
    this.#broadcast.stop()
  }

  #updateSoon(): void {
    this.#timer ??= setTimeout(() => this.update(), Math.max(DELAY_MS, this.#notBeforeMs - performance.now())).unref()
  }

  /** Sends the table ahead of an instance's start. When hundreds start at once, it follows while their engines recover. */
  beforeStart(): void {
    if (this.#notBeforeMs - performance.now() < DELAY_MS / 2) this.update()
    else this.#updateSoon()
  }

  /** Sends the table if it has changed. Agents handle requests in order, so it is in effect for any later request. */
  update(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#subscriptions === undefined) return
    try {
      const table = this.table()
      this.#problem = undefined
      this.#notBeforeMs = performance.now() + PAUSE_MS_PER_MEMBER * table.members.length
      if (isDeepStrictEqual(table, this.#table)) return
      this.#table = table
      this.#revision = randomUUID()
      this.#delivered = this.#broadcast.send({ table, revision: this.#revision })
      this.#options.onChange()
    } catch (error) {
      const problem = `the network table cannot be updated: ${messageOf(error)}`
      if (problem !== this.#problem) this.#options.say(problem)
      this.#problem = problem
    }
  }

  table(): RegionTable {
    const { database } = this.#options.control.store
    const port = readLoginPort(database)
    return {
      ...this.#members.current(),
      mode: readNetworkMode(database),
      hosts: this.#hosts(),
      loginServer: port === 0 ? null : { address: LOGIN_SERVER_HOST, port },
    }
  }

  #hosts(): HostNetwork[] {
    const { control, machines, hasRelays } = this.#options
    const link = linkSettings(control.store.database)?.listen
    return machines.list().flatMap((machine): HostNetwork[] => {
      const { name } = machine
      const known = this.#options.ipAddressOf(machine)
      const listeners = [...this.#api]
      // The name of a host that is joining may not have resolved yet.
      if (known === undefined) return [{ name, origin: 'records', addresses: [], listeners }]
      const address = canonicalAddress(known)
      if (link)
        listeners.push({
          address: hasRelays ? address : canonicalAddress(link.address),
          port: link.port,
          service: 'link',
        })
      if (!hasRelays) return [{ name, origin: 'records', addresses: [], listeners }]
      listeners.push(
        { address, port: machine.port, service: 'relay' },
        { address, port: etcdClientPort(machine), service: 'etcd' },
        { address, port: etcdPeerPort(machine), service: 'etcd' },
      )
      const reported = this.#reported.get(name)
      return [{ name, origin: 'records', addresses: [address], listeners }, ...(reported ? [reported] : [])]
    })
  }

  /** Returns the rule that a proxy lacks to reach its cluster; undefined if it lacks none. */
  proxyRefusal({
    resourceId,
    cluster,
  }: ProxyRecord): { readonly reason: string; readonly mode: NetworkMode } | undefined {
    const isTarget = ({ id }: { readonly id: string }): boolean => id === cluster
    const isKnown = this.#table?.members.some(({ proxy }) => proxy?.id === resourceId && proxy.cluster === cluster)
    // A pool must not get a new target before its rules.
    const table = (isKnown ? this.#table : undefined) ?? this.table()
    const [from, to] = [table.members.find(({ proxy }) => proxy?.id === resourceId), table.members.find(isTarget)]
    if (from === undefined || to === undefined || to.interfaces.length === 0) return undefined
    const { isAllowed, reason } = reaches(table, from, to)
    return isAllowed ? undefined : { reason, mode: table.mode }
  }

  /** @param probes whether the host should also test its kernel */
  async #hostProblem(name: string, probes: boolean): Promise<string | undefined> {
    const { machines } = this.#options
    const revision = this.#revision
    if (machines.isSilent(name)) return UNCONFIRMED
    try {
      const report = await machines.agent(name).request('describeNetwork', { probes })
      this.#reported.set(name, report.host)
      return report.problem ?? (report.revision === revision ? undefined : UNCONFIRMED)
    } catch (error) {
      return messageOf(error).startsWith('the agent has no operation') ? OUTDATED : UNCONFIRMED
    }
  }

  async status(): Promise<IsolationStatus> {
    const { control, hosts, machines } = this.#options
    this.update()
    const mode = readNetworkMode(control.store.database)
    const engines = [...hosts.seen()].flatMap(([name, { phase, report }]) => {
      if (phase !== 'running' || (report?.isolation === undefined && report?.state !== 'available')) return []
      const { problem = 'started by an earlier version: reboot to isolate' } = report.isolation ?? {}
      return [{ name, problem }]
    })
    const ofHosts = machines.list().map(async ({ name }) => {
      const hasEngine = engines.some((each) => control.store.machineOf(each.name) === name)
      const asked = this.#hostProblem(name, !hasEngine).then((problem) => ({ name, problem }))
      return (await (name === machines.self ? asked : within(RESPONSE_MS_MAX, asked))) ?? { name, problem: UNCONFIRMED }
    })
    const failing = [...(await Promise.all(ofHosts)), ...engines].filter(({ problem }) => problem)
    const problems = [...Map.groupBy(failing, ({ problem }) => problem)].map(
      ([problem, all]) => `${all.map(({ name }) => name).join(', ')}: ${problem}`,
    )
    if (this.#problem !== undefined) problems.unshift(this.#problem)
    const { omittedGroups } = this.#members
    if (omittedGroups > 0)
      problems.push(
        `${omittedGroups} security groups: they allow nothing, as the region has more than ${RULES_MAX} rules`,
      )
    const complete = mode === 'enforce' ? 'enforced' : 'logging'
    return { mode, state: problems.length === 0 ? complete : 'incomplete', problems }
  }

  /** Resolves when each host has the current table, or is unresponsive. */
  delivered(): Promise<void> {
    this.update()
    return this.#delivered
  }

  /** @throws UserError */
  async setMode(mode: NetworkMode): Promise<IsolationStatus> {
    const { control, machines } = this.#options
    if (!NETWORK_MODES.includes(mode)) throw new UserError(`the mode must be ${NETWORK_MODES.join(' or ')}`)
    // As the active manager, such a host would leave the others with outdated rules.
    for (const { name } of mode === 'enforce' ? machines.list() : [])
      if ((await this.#hostProblem(name, false)) === OUTDATED) throw new UserError(`${name}: ${OUTDATED}`)
    saveNetworkMode(control.store, mode)
    await this.delivered()
    return this.status()
  }

  /** @throws UserError */
  async programSource({ subnet, securityGroups, account: given }: ProgramPlacement): Promise<ProgramSource> {
    const { control } = this.#options
    const isFirst = given === undefined || given === control.account
    const member = isFirst ? undefined : findMember(memberAccounts(control.store.database), given)
    if (!isFirst && member === undefined)
      throw new UserError(`there is no account ${JSON.stringify(given)}: see borealis account list`)
    const source = this.#members.networkOf({ account: member?.id }).programSource(subnet, securityGroups)
    await this.delivered()
    return source
  }
}
