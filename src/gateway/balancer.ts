/**
 * The load balancer distributes the connections of endpoints over their members, for clients that use only one address of
 * a name. It relays bytes without reading them, so TLS and authentication are between the client and the engine.
 */
import { BalancedEndpoint } from './balanced-endpoint.ts'
import type { BalancedEndpointReport, BalancedEndpointSettings } from './gateway-command.ts'
import type { SocketAddress } from './socket-address.ts'

export class Balancer {
  readonly #onChange: () => void
  readonly #endpoints = new Map<string, BalancedEndpoint>()

  /** @param onChange is called when an endpoint starts or fails to listen */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** Replaces all endpoints. Connections of an endpoint continue if its name and address stay the same. */
  configure(endpoints: readonly BalancedEndpointSettings[]): void {
    const wanted = new Map(endpoints.map((settings) => [settings.name, settings]))
    // Removed endpoints first, because new ones may need their addresses.
    for (const [name, endpoint] of this.#endpoints) {
      const settings = wanted.get(name)
      if (settings !== undefined && endpoint.listensOn(settings.listen)) continue
      endpoint.close()
      this.#endpoints.delete(name)
    }
    for (const [name, settings] of wanted) {
      const endpoint = this.#endpoints.get(name)
      if (endpoint === undefined) this.#endpoints.set(name, new BalancedEndpoint(settings, this.#onChange))
      else {
        endpoint.admission = settings.admission
        endpoint.setMembers(settings.members)
      }
    }
  }

  /** @see BalancedEndpoint.members */
  membersOf(name: string): readonly SocketAddress[] {
    return this.#endpoints.get(name)?.members ?? []
  }

  report(): BalancedEndpointReport[] {
    return [...this.#endpoints.values()].map((endpoint) => endpoint.report())
  }
}
