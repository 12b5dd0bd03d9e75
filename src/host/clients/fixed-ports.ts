/** The fixed ports on this host (`gateway/fixed-port.ts`). The gateway listens for them, and serves their health checks. */
import { isDeepStrictEqual } from 'node:util'
import { NO_CLIENTS } from '../../gateway/admission.ts'
import { type Binding, bindAddress, type FixedPort, listenerName, openedPorts } from '../../gateway/fixed-port.ts'
import type { BalancedEndpointSettings, HealthSettings, ListenerReport } from '../../gateway/gateway-command.ts'
import { isSameAddress, type SocketAddress } from '../../gateway/socket-address.ts'
import type { Home } from '../home/home.ts'
import type { EndpointsRequest, PortState } from '../interface/client-operations.ts'
import { listenProblem } from '../machine/addresses.ts'
import { ownIpAddress } from '../peers/host-addresses.ts'

export interface FixedPortsOptions {
  readonly home: Home
  readonly gateway: {
    setHealth(settings: HealthSettings): void
    listeners(): readonly ListenerReport[]
  }
  /** @see ExternalEndpointsOptions.isCutOff */
  readonly isCutOff: () => boolean
}

/** The relay is asked every second. */
const CUT_OFF_CHECK_MS = 250
const NOT_OPENED = 'the gateway has not opened it'

export class FixedPorts {
  readonly #options: FixedPortsOptions
  #ports: readonly FixedPort[] = []
  #health: HealthSettings | undefined
  #timer: NodeJS.Timeout | undefined

  constructor(options: FixedPortsOptions) {
    this.#options = options
  }

  /** @returns a function that reads the membership at most once */
  #addresses(): (port: number, bind: Binding) => SocketAddress {
    let own: { readonly address: string | undefined } | undefined
    return (port, bind) => {
      own ??= { address: ownIpAddress(this.#options.home) }
      return { address: bindAddress(bind, own.address), port }
    }
  }

  /** Replaces all ports. @returns the listeners that the gateway needs for them */
  publish({ endpoints, admissions = [] }: EndpointsRequest): BalancedEndpointSettings[] {
    const at = this.#addresses()
    this.#ports = endpoints.flatMap(({ fixedPorts = [] }) => fixedPorts)
    const servers = new Map<number, { readonly listen: SocketAddress; readonly ports: number[] }>()
    for (const { port, bind, healthPort } of this.#ports)
      if (healthPort !== null)
        servers.getOrInsert(healthPort, { listen: at(healthPort, bind), ports: [] }).ports.push(port)
    const update = (): void => this.#setHealth({ servers: [...servers.values()], isCutOff: this.#options.isCutOff() })
    update()
    clearInterval(this.#timer)
    if (servers.size > 0) this.#timer = setInterval(update, CUT_OFF_CHECK_MS).unref()
    return endpoints.flatMap(({ fixedPorts = [], addresses, port: clusterPort, admission: index = -1 }) => {
      // There is none after a start of this host, until a manager responds.
      const admission = admissions[index]
      return fixedPorts.map(({ port, bind, isStopped }) => ({
        name: listenerName(port),
        listen: at(port, bind),
        members:
          admission === undefined || isStopped ? [] : addresses.map((address) => ({ address, port: clusterPort })),
        admission: admission ?? NO_CLIENTS,
      }))
    })
  }

  #setHealth(settings: HealthSettings): void {
    if (isDeepStrictEqual(settings, this.#health)) return
    this.#health = settings
    this.#options.gateway.setHealth(settings)
  }

  /** Says for each TCP port of these whether the gateway has reported that it listens. */
  describe(ports: readonly FixedPort[]): PortState[] {
    const at = this.#addresses()
    const listeners = this.#options.gateway.listeners()
    return ports.flatMap((fixed) =>
      openedPorts(fixed).map((port) => {
        const address = at(port, fixed.bind)
        const { state, problem = null } = listeners.find(({ listen }) => isSameAddress(listen, address)) ?? {}
        return { ...address, problem: state === 'listening' ? null : (problem ?? NOT_OPENED) }
      }),
    )
  }

  /** Tries whether the gateway could listen. A port that it has already is taken for free, as it closes that first. */
  async test(fixed: FixedPort): Promise<PortState[]> {
    const at = this.#addresses()
    const own = this.describe(this.#ports).flatMap(({ port, problem }) => (problem === null ? [port] : []))
    const states: PortState[] = []
    for (const port of openedPorts(fixed)) {
      const address = at(port, fixed.bind)
      states.push({ ...address, problem: own.includes(port) ? null : await listenProblem(address.address, port) })
    }
    return states
  }

  /** Lists the ports that the gateway has failed to open. */
  problems(): string[] {
    const lines = this.describe(this.#ports).flatMap(({ port, problem }) =>
      problem === null || problem === NOT_OPENED ? [] : [`this host cannot listen on port ${port}: ${problem}`],
    )
    return [...new Set(lines)]
  }

  withdraw(): void {
    clearInterval(this.#timer)
    this.#ports = []
    this.#setHealth({ servers: [], isCutOff: false })
  }
}
