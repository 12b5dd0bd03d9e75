/** Adds what only this host knows to the region's network table, and keeps the result in the file that brokers read. */
import { isDeepStrictEqual } from 'node:util'
import { configuredExternalRange } from '../../gateway/external-range.ts'
import type { BalancedEndpointSettings } from '../../gateway/gateway-command.ts'
import { configuredNamePlaces } from '../../gateway/name-places.ts'
import type { SocketAddress } from '../../gateway/socket-address.ts'
import { destinationOf } from '../../network/addresses.ts'
import { interfaceAddresses } from '../../network/observe-target.ts'
import type { HostListener, HostNetwork, NetworkTable, RegionTable, Service } from '../../network/table.ts'
import { readTable, tableVersion, writeTable } from '../../network/table-file.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Home } from '../home/home.ts'
import type { EndpointsRequest, NetworkReport } from '../interface/client-operations.ts'
import { externalEtcdSettings } from '../peers/etcd-access.ts'
import { ipAddressOf } from '../peers/host-addresses.ts'
import { FIRST_MACHINE } from '../peers/machine.ts'
import { readMembership } from '../peers/membership.ts'
import { externalListeners, fixedPortListeners } from './gateway-listeners.ts'
import { ResolvedHosts } from './resolved-hosts.ts'
import { readUpListeners } from './up-listeners.ts'

/** The interval for restoring a lost file, and for finding new addresses. */
const CHECK_MS = 2000
const HTTPS_PORT = 443

const portsOf = (hosts: readonly HostNetwork[]): string[] =>
  hosts.flatMap(({ listeners }) => listeners.map(({ address, port }) => `${address} ${port}`))

const externalEtcd = (): SocketAddress[] =>
  (externalEtcdSettings()?.endpoints ?? []).map((url) => {
    const { hostname, port } = new URL(url)
    return { address: hostname.replace(/^\[|\]$/g, ''), port: Number(port || HTTPS_PORT) }
  })

export class HostTable {
  readonly #home: Home
  readonly #range = configuredExternalRange()
  readonly #names: ResolvedHosts
  #self: string
  #region: RegionTable | undefined
  #revision: string | null = null
  #published: EndpointsRequest | undefined
  #fixedPorts: readonly HostNetwork[]
  /** The listeners of the external range. */
  #external: readonly HostListener[]
  #written: { readonly table: NetworkTable; readonly version: string | undefined } | undefined
  #problem: string | undefined
  #probed: Promise<string | undefined> | undefined
  /** undefined while there is no table, and after `stop`. */
  #timer: NodeJS.Timeout | undefined

  /** Continues with the file of an earlier agent, whose instances and gateway may still run. */
  constructor(home: Home) {
    const kept = readTable(home.root)
    const own = kept?.hosts.find(({ name, origin }) => name === kept.self && origin === 'host')
    this.#home = home
    this.#self = kept?.self ?? FIRST_MACHINE
    this.#region = kept
    this.#fixedPorts = kept?.hosts.filter(({ origin }) => origin === 'fixed ports') ?? []
    this.#external = own?.listeners.filter(({ service }) => service === 'gateway') ?? []
    this.#names = new ResolvedHosts(kept?.resolved ?? [], () => this.refresh())
    if (kept !== undefined) this.#watch()
  }

  #watch(): void {
    this.#timer ??= setInterval(() => this.refresh(), CHECK_MS).unref()
  }

  set(table: RegionTable, revision: string): void {
    const has = (name: string, origin: HostNetwork['origin']): boolean =>
      table.hosts.some((each) => each.name === name && each.origin === origin)
    // A new manager knows the listeners of a host only when that has responded.
    const kept = (this.#region?.hosts ?? []).filter(
      ({ name, origin }) => origin === 'host' && has(name, 'records') && !has(name, 'host'),
    )
    this.#self = readMembership(this.#home)?.self ?? table.hosts[0]?.name ?? FIRST_MACHINE
    this.#region = { ...table, hosts: [...table.hosts, ...kept] }
    this.#revision = revision
    this.#watch()
    this.refresh()
  }

  /**
   * Call it before the gateway gets these endpoints, and `refresh` afterwards. Only a new fixed port is written at once, as it would
   * pass for a server of the host; new targets must not delay a failover.
   */
  publish(request: EndpointsRequest, external: readonly BalancedEndpointSettings[]): void {
    const before = new Set(portsOf(this.#fixedPorts))
    this.#published = request
    this.#placeFixedPorts()
    this.#external = externalListeners(external)
    if (portsOf(this.#fixedPorts).some((each) => !before.has(each))) this.refresh()
  }

  /** Lists the ports at the hosts' current IP addresses, which can change for a host with a DNS name. */
  #placeFixedPorts(): void {
    const request = this.#published
    if (request === undefined) return
    const hasPorts = request.endpoints.some(({ fixedPorts }) => fixedPorts !== undefined)
    const machines = hasPorts ? (readMembership(this.#home)?.machines ?? [undefined]) : []
    this.#fixedPorts = machines.map((machine) => ({
      name: machine?.name ?? this.#self,
      origin: 'fixed ports',
      addresses: [],
      listeners: fixedPortListeners(request, machine && ipAddressOf(this.#home, machine)),
    }))
  }

  #own(): HostNetwork {
    const { api, forwarder } = readUpListeners(this.#home)
    const at = (service: Service, place: SocketAddress | null | undefined, target?: string): HostListener[] =>
      place
        ? this.#names.addressesOf(place.address).map((address) => ({ address, port: place.port, service, target }))
        : []
    const cluster = this.#region?.members.find(({ kind, name }) => kind === 'cluster' && name === forwarder?.cluster)
    return {
      name: this.#self,
      origin: 'host',
      addresses: interfaceAddresses(),
      listeners: [
        ...at('API', api),
        ...at('gateway', forwarder, cluster?.balancers[0]),
        ...[...configuredNamePlaces().dnsAddresses, this.#range?.dns].flatMap((each) => at('DNS server', each)),
        ...externalEtcd().flatMap((each) => at('etcd', each)),
        ...this.#external,
      ],
      externalRange: this.#range?.range,
    }
  }

  #table(region: RegionTable): NetworkTable {
    const self = this.#self
    const others = region.hosts.filter(
      ({ name, origin }) => origin === 'records' || (origin === 'host' && name !== self),
    )
    const sources = new Set(region.members.flatMap(({ importSource }) => importSource?.host ?? []))
    return {
      ...region,
      self,
      hosts: [this.#own(), ...this.#fixedPorts, ...others],
      resolved: [...sources].map((host) => ({ host, addresses: this.#names.addressesOf(host).map(destinationOf) })),
    }
  }

  /** Writes the file if the table has changed, or the file has. A failure is reported by `describe`, and retried. */
  refresh(): void {
    if (this.#region === undefined || this.#timer === undefined) return
    const { root } = this.#home
    try {
      this.#placeFixedPorts()
      const table = this.#table(this.#region)
      if (!isDeepStrictEqual({ table, version: tableVersion(root) }, this.#written)) writeTable(root, table)
      this.#written = { table, version: tableVersion(root) }
      this.#problem = undefined
    } catch (error) {
      this.#problem = `it cannot store the current rules: ${messageOf(error)}`
    }
  }

  async describe(probes: boolean): Promise<NetworkReport> {
    this.refresh()
    const report = { host: this.#own(), revision: this.#revision, problem: this.#problem ?? null }
    if (!probes || report.problem !== null) return report
    this.#probed ??= import('../../ipc/broker/probe.ts').then(({ probeBroker }) => probeBroker())
    return { ...report, problem: (await this.#probed) ?? null }
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}
