/** The hosts on which the region's endpoints are published: the agent of each has a hosts file, a DNS server and a gateway. */
import type { PublishedEndpoint } from '../../cluster/endpoints/endpoint-admission.ts'
import type { Admission } from '../../gateway/admission.ts'
import type { EndpointNamespace } from '../../gateway/endpoint-name.ts'
import type { NamePlaces } from '../../gateway/name-places.ts'
import { Broadcast } from '../../host/broadcast.ts'
import type { Home } from '../../host/home/home.ts'
import type { Machines } from '../../host/machines.ts'
import { readMembership } from '../../host/peers/membership.ts'

export interface EndpointHostsOptions {
  readonly home: Home
  readonly machines: Machines
  readonly namespace: EndpointNamespace
  /** Used on a single machine. Each of several hosts has its own settings. */
  readonly places: NamePlaces
  readonly say: (line: string) => void
}

export class EndpointHosts {
  readonly namespace: EndpointNamespace
  readonly #options: EndpointHostsOptions
  readonly #places: NamePlaces | null
  readonly #broadcast: Broadcast<'publishEndpoints'>
  /** Machines whose agents have reported their instances, or are silent. */
  readonly #known = new Set<string>()
  readonly #allKnown = Promise.withResolvers<void>()

  constructor(options: EndpointHostsOptions) {
    const { home, machines, namespace, places, say } = options
    this.namespace = namespace
    this.#options = options
    const { hostsFile, dnsAddresses } = places
    this.#places = readMembership(home) === undefined ? { hostsFile, dnsAddresses } : null
    this.#broadcast = new Broadcast({ machines, operation: 'publishEndpoints', say })
    const check = (): void => {
      if (machines.list().every(({ name }) => this.#known.has(name))) this.#allKnown.resolve()
    }
    machines.onChange(check)
    machines.subscribe((machine, { event }) => {
      if (event !== 'state' && event !== 'silent') return
      this.#known.add(machine)
      check()
    })
  }

  /** Resolves when each agent has reported its instances or is silent, which takes `hostSilentMs` at most. */
  untilKnown(): Promise<void> {
    return this.#allKnown.promise
  }

  /** Replaces all endpoints. Resolves when clients find them on every host that answers. */
  publish(all: readonly PublishedEndpoint[]): Promise<void> {
    const admissions: Admission[] = []
    const [byText, byObject] = [new Map<string, number>(), new Map<Admission, number>()]
    const indexOf = (admission: Admission): number =>
      byText.getOrInsertComputed(JSON.stringify(admission), () => admissions.push(admission) - 1)
    const endpoints = all.map(({ dnsName, type, port, addresses, balancer, stableAddress, admission, fixedPorts }) => ({
      ...{ dnsName, type, port, addresses, balancer },
      ...(stableAddress && { stableAddress }),
      ...(admission && { admission: byObject.getOrInsertComputed(admission, indexOf) }),
      ...(fixedPorts && { fixedPorts }),
    }))
    return this.#broadcast.send({ namespace: this.namespace, places: this.#places, endpoints, admissions })
  }

  /** Withdraws the endpoints of a single machine. Several hosts keep theirs without a manager. */
  async close(): Promise<void> {
    const { home, machines } = this.#options
    this.#broadcast.stop()
    if (readMembership(home) === undefined) await machines.agent(machines.self).request('withdrawEndpoints', {})
  }
}
