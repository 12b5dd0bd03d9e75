/** The hosts of a region, one or more for each zone: the latest state of all of them, and requests to each. */
import type { InstanceCommand } from '../instance/messages/instance-command.ts'
import { UserError } from '../system/user-error.ts'
import type {
  HostAgent,
  HostEvent,
  HostLogFile,
  InstanceHosts,
  StartRequest,
  StopMode,
  UpgradeRequest,
  ZoneStatus,
} from './interface/host-agent.ts'
import type { ObservedInstance } from './interface/observed-instance.ts'
import { hasChanged } from './interface/observed-instance.ts'

export interface HostsOptions {
  /** The host of each zone's storage nodes. One host can serve several zones. */
  readonly byZone: ReadonlyMap<string, HostAgent>
  /** The hosts of each zone's instances. A zone without any uses the host of its storage nodes. */
  readonly instanceHosts?: ReadonlyMap<string, readonly HostAgent[]> | undefined
  /** The zone of an instance that no host has reported. */
  readonly zoneOf: (instance: string) => string | undefined
  readonly onZone: (zone: ZoneStatus) => void
  readonly say: (line: string) => void
}

export class Hosts implements InstanceHosts {
  readonly #options: HostsOptions
  readonly #seen = new Map<string, ObservedInstance>()
  /** The host on which an instance was started or last seen. */
  readonly #hostOf = new Map<string, HostAgent>()
  /** `set` is only built for zones with several hosts. */
  readonly #addresses = new Map<HostAgent, { readonly list: readonly string[]; set?: ReadonlySet<string> }>()
  readonly #listeners: ((name: string) => void)[] = []
  readonly #addressListeners: ((address: string) => void)[] = []

  constructor(options: HostsOptions) {
    this.#options = options
    for (const host of this.all()) host.subscribe((event) => this.#onEvent(host, event))
  }

  all(): ReadonlySet<HostAgent> {
    const { byZone, instanceHosts } = this.#options
    return new Set([...byZone.values(), ...[...(instanceHosts?.values() ?? [])].flat()])
  }

  /** The host of a zone's storage nodes. @throws Error for a zone without a host */
  ofZone(zone: string | undefined): HostAgent {
    const host = this.#options.byZone.get(zone ?? '')
    if (host === undefined) throw new Error(`zone ${zone} has no host`)
    return host
  }

  #instanceHostsOf(zone: string): readonly HostAgent[] {
    return this.#options.instanceHosts?.get(zone) ?? [this.ofZone(zone)]
  }

  #ofInstance(name: string): HostAgent {
    return this.#hostOf.get(name) ?? this.ofZone(this.#options.zoneOf(name))
  }

  // -------------------------------------------------------------- events

  #onEvent(host: HostAgent, event: HostEvent): void {
    switch (event.event) {
      case 'state': {
        const names = new Set(event.instances.map(({ name }) => name))
        for (const [name, of] of this.#hostOf) if (of === host && !names.has(name)) this.#set(host, name, undefined)
        for (const each of event.instances) this.#set(host, each.name, each)
        this.#addresses.set(host, { list: event.addresses })
        for (const zone of event.zones) this.#options.onZone(zone)
        break
      }
      case 'instance':
        this.#set(host, event.instance.name, event.instance)
        break
      case 'instance-removed':
        this.#set(host, event.name, undefined)
        break
      case 'zone':
        this.#options.onZone(event.zone)
        break
      case 'address-in-use':
        for (const listener of this.#addressListeners) listener(event.address)
        break
      case 'notice':
        this.#options.say(event.text)
    }
  }

  #set(host: HostAgent, name: string, now: ObservedInstance | undefined): void {
    const before = this.#seen.get(name)
    if (now === undefined) {
      this.#seen.delete(name)
      this.#hostOf.delete(name)
    } else {
      this.#seen.set(name, now)
      this.#hostOf.set(name, host)
    }
    if (hasChanged(before, now)) for (const listener of this.#listeners) listener(name)
  }

  // -------------------------------------------------------------- addresses

  /**
   * Chooses an address for an instance or a load balancer. Whether another program uses it shows when it is needed.
   * @param taken addresses that instances and load balancers have
   * @param zone that of an instance, which will run on the host of the address; undefined: the gateway's host has the address
   * @throws UserError when none is left
   */
  newAddress(taken: ReadonlySet<string>, zone?: string): string {
    const hosts =
      zone === undefined ? [...this.all()].slice(0, 1) : this.#leastUsedFirst(this.#instanceHostsOf(zone), taken)
    for (const host of hosts) {
      const addresses = this.#addresses.get(host)?.list ?? []
      // At random, as other regions on the same machine choose from the same addresses.
      const start = Math.floor(Math.random() * addresses.length)
      for (let i = 0; i < addresses.length; i++) {
        const address = addresses[(start + i) % addresses.length]
        if (address !== undefined && !taken.has(address)) return address
      }
    }
    throw new UserError('no address is left for an instance: delete some instances')
  }

  /** @see HostEvent `address-in-use` */
  onAddressInUse(listener: (address: string) => void): void {
    this.#addressListeners.push(listener)
  }

  #leastUsedFirst(hosts: readonly HostAgent[], taken: ReadonlySet<string>): readonly HostAgent[] {
    if (hosts.length === 1) return hosts
    const used = new Map(hosts.map((host) => [host, this.#addressesOf(host).intersection(taken).size]))
    return hosts.toSorted((a, b) => (used.get(a) ?? 0) - (used.get(b) ?? 0))
  }

  #addressesOf(host: HostAgent): ReadonlySet<string> {
    const addresses = this.#addresses.get(host) ?? { list: [] }
    addresses.set ??= new Set(addresses.list)
    return addresses.set
  }

  // -------------------------------------------------------------- instances

  seen(): ReadonlyMap<string, ObservedInstance> {
    return this.#seen
  }

  onChange(listener: (name: string) => void): void {
    this.#listeners.push(listener)
  }

  async install(engine: string, version: string): Promise<void> {
    await Promise.all([...this.all()].map((host) => host.request('installEngine', { engine, version })))
  }

  async prepareUpgrade(request: UpgradeRequest): Promise<void> {
    await this.#ofInstance(request.name).request('prepareUpgrade', request)
  }

  async start(request: StartRequest): Promise<void> {
    const { zone, address } = request
    // An instance from before the zone had hosts for instances stays where its address is.
    const host =
      this.#options.instanceHosts?.get(zone)?.find((each) => this.#addressesOf(each).has(address)) ?? this.ofZone(zone)
    // Commands for the instance may come before the host has reported it.
    this.#hostOf.set(request.name, host)
    await host.request('startInstance', request)
  }

  async end(name: string, how: StopMode): Promise<void> {
    await this.#ofInstance(name).request('endInstance', { name, how })
  }

  async remove(name: string): Promise<void> {
    await this.#ofInstance(name).request('removeInstance', { name })
  }

  tell(name: string, command: InstanceCommand): void {
    // The current settings are part of the next start, for an instance that does not run or a host that cannot be reached.
    this.#hostOf
      .get(name)
      ?.request('commandInstance', { name, command })
      .catch(() => {})
  }

  async logFiles(name: string): Promise<readonly HostLogFile[]> {
    return this.#ofInstance(name).request('listLogFiles', { name })
  }

  async readLogFile(
    name: string,
    file: string,
    offset: number,
    length: number,
    id?: string,
  ): Promise<Uint8Array | undefined> {
    const portion = { name, file, offset, length, ...(id !== undefined && { id }) }
    const text = await this.#ofInstance(name).request('readLogFile', portion)
    return text === null ? undefined : Buffer.from(text, 'base64')
  }
}
