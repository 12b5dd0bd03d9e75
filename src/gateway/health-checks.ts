/** The health checks of fixed ports. They run in the process that carries the connections, and probe the path that those take. */
import type { Balancer } from './balancer.ts'
import { listenerName } from './fixed-port.ts'
import type { HealthSettings, ListenerReport } from './gateway-command.ts'
import { type HealthResponse, HealthServer, NOT_FOUND } from './health-server.ts'
import { MemberProbes } from './member-probe.ts'
import { formatSocketAddress } from './socket-address.ts'

/** Resolves at the first success, without waiting for members that hang. */
const isAny = (results: readonly Promise<boolean>[]): Promise<boolean> =>
  Promise.any(results.map(async (result) => (await result) || Promise.reject())).catch(() => false)

export class HealthChecks {
  readonly #balancer: Pick<Balancer, 'membersOf'>
  readonly #onChange: () => void
  readonly #probes: MemberProbes
  /** Servers by their address. */
  readonly #servers = new Map<string, HealthServer>()
  /** The fixed ports of each server. */
  #ports = new Map<string, readonly number[]>()
  /** The port that each server has found working last. It is tried first, which saves probing all others. */
  readonly #working = new Map<string, number>()
  #isCutOff = false

  /** @param onChange is called when a server starts or fails to listen */
  constructor(balancer: Pick<Balancer, 'membersOf'>, onChange: () => void, probes = new MemberProbes()) {
    this.#balancer = balancer
    this.#onChange = onChange
    this.#probes = probes
  }

  /** Replaces all checks. */
  configure({ servers, isCutOff }: HealthSettings): void {
    this.#isCutOff = isCutOff
    this.#ports = new Map(servers.map(({ listen, ports }) => [formatSocketAddress(listen), ports]))
    for (const [key, server] of this.#servers) {
      if (this.#ports.has(key)) continue
      server.close()
      this.#servers.delete(key)
      this.#working.delete(key)
    }
    for (const { listen } of servers)
      this.#servers.getOrInsertComputed(
        formatSocketAddress(listen),
        (key) => new HealthServer(listen, (path) => this.#check(key, path), this.#onChange),
      )
  }

  async #check(server: string, path: string): Promise<HealthResponse> {
    const ports = this.#ports.get(server) ?? []
    const [match, digits] = /^\/ports(?:\/(\d{1,5}))?$/.exec(path) ?? []
    const port = digits === undefined ? undefined : Number(digits)
    if (match === undefined || (port !== undefined && !ports.includes(port))) return NOT_FOUND
    if (this.#isCutOff) return [503, 'this host is cut off from its region']
    const serves = await (port === undefined ? this.#servesAny(server, ports) : this.#serves(port))
    return serves ? [200, 'ok'] : [503, 'no instance responds through this host']
  }

  #serves(port: number): Promise<boolean> {
    return isAny(this.#balancer.membersOf(listenerName(port)).map((member) => this.#probes.isServing(member)))
  }

  async #servesAny(server: string, ports: readonly number[]): Promise<boolean> {
    const last = ports.find((port) => port === this.#working.get(server))
    if (last !== undefined && (await this.#serves(last))) return true
    const check = async (port: number): Promise<boolean> => {
      const serves = await this.#serves(port)
      if (serves) this.#working.set(server, port)
      return serves
    }
    return isAny(ports.filter((port) => port !== last).map(check))
  }

  report(): ListenerReport[] {
    return [...this.#servers.values()].map(({ listener: { address, state, problem } }) => ({
      listen: address,
      state,
      problem,
    }))
  }
}
