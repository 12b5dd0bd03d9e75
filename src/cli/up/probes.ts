/** `/livez` and `/readyz` of this host, at the address of `BOREALIS_PROBES` (docs/operate/running-hosts.md#probes). */
import { setTimeout as pause } from 'node:timers/promises'
import { type HealthResponse, HealthServer, NOT_FOUND } from '../../gateway/health-server.ts'
import { parseAddressAndPort } from '../../gateway/socket-address.ts'
import type { Home } from '../../host/home/home.ts'
import { readMembership } from '../../host/peers/membership.ts'
import type { RemoteAgent } from '../../host/remote/remote-agent.ts'
import { ask } from '../../region/commands/control-socket.ts'
import { listenError } from '../../system/network/listen-error.ts'
import { UserError } from '../../system/user-error.ts'

const CHECK_MS = 1000
const OK: HealthResponse = [200, 'ok']

/** The only manager needs no other host, such as those that have registered and failed to start. */
async function isCutOff(home: Home, agent: RemoteAgent): Promise<boolean> {
  if (!(await agent.request('isCutOff', {}).catch(() => false))) return false
  const { self, machines = [] } = readMembership(home) ?? {}
  return machines.some(({ name, isManager }) => isManager && name !== self)
}

/** A host stays ready whatever happens to clusters and to a minority of the hosts. After it was cut off, it has to catch up again. */
export class Probes implements Disposable {
  readonly #stopping = new AbortController()
  #server: HealthServer | undefined
  #agent: RemoteAgent | undefined
  /** undefined while the host is ready. */
  #problem: string | undefined = 'the host is starting'

  /** @param text `ADDRESS:PORT` @throws UserError */
  static async open(text: string): Promise<Probes> {
    const address = parseAddressAndPort(text)
    if (address === undefined) throw new UserError(`BOREALIS_PROBES=${text}: it must be ADDRESS:PORT`)
    const code = await listenError(address.address, address.port)
    if (code !== undefined) throw new UserError(`BOREALIS_PROBES=${text}: this host cannot listen there (${code})`)
    const probes = new Probes()
    probes.#server = new HealthServer(address, async (path) => probes.#respond(path))
    return probes
  }

  #respond(path: string): HealthResponse {
    if (path !== '/livez' && path !== '/readyz') return NOT_FOUND
    if (this.#stopping.signal.aborted) return path === '/livez' ? OK : [503, 'the host is stopping']
    if (path === '/readyz' && this.#problem !== undefined) return [503, this.#problem]
    return this.#agent?.isQuiet ? [503, 'the host agent does not respond'] : OK
  }

  /** Follows the host until `stop`. Call it when its agent runs. */
  async follow(home: Home, agent: RemoteAgent): Promise<void> {
    this.#agent = agent
    for (; !this.#stopping.signal.aborted; await pause(CHECK_MS, undefined, { ref: false })) {
      if (await isCutOff(home, agent)) this.#problem = 'this host is cut off from its region'
      else if (this.#problem !== undefined)
        this.#problem = await ask(home, 'catchUp', {}, (problem) => (this.#problem = problem)).then(
          () => undefined,
          () => 'no manager has confirmed that this host has caught up',
        )
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  [Symbol.dispose](): void {
    this.stop()
    this.#server?.close()
  }
}
