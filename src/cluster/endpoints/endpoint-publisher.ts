/** Keeps names and the gateway up to date: both lead to the instances that an endpoint has at the moment. */

import { isDeepStrictEqual } from 'node:util'
import type { BalancedEndpointSettings } from '../../gateway/gateway-command.ts'
import type { PublishedNames } from '../../gateway/published-names.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { forEachInSlices } from '../../system/time-slices.ts'
import { messageOf } from '../../system/user-error.ts'
import type { WatchedClusters } from '../decisions/watched-clusters.ts'
import { clusterEndpoints, type RegionEndpoint } from './region-endpoints.ts'

export interface EndpointPublisherOptions {
  readonly control: WatchedClusters
  readonly names: Pick<PublishedNames, 'namespace' | 'publish' | 'close'>
  /** The host that runs the gateway. */
  readonly gatewayHost: Pick<HostAgent, 'request'>
  readonly say: (line: string) => void
}

const balancedEndpoints = (endpoints: readonly RegionEndpoint[]): readonly BalancedEndpointSettings[] =>
  endpoints.flatMap(({ dnsName, balancer, port, addresses }) =>
    balancer === null
      ? []
      : [
          {
            name: dnsName,
            listen: { address: balancer, port },
            members: addresses.map((address) => ({ address, port })),
          },
        ],
  )

/** The hosts file and the gateway get all endpoints each time, so the more clusters there are, the more changes are combined. */
const PAUSE_MS_PER_CLUSTER = 0.1

export class EndpointPublisher {
  readonly #options: EndpointPublisherOptions
  /** undefined while nothing is published. */
  #stopWatching: (() => void) | undefined
  /** The endpoints by cluster. A list is only replaced when it has changed. */
  readonly #endpoints = new Map<string, readonly RegionEndpoint[]>()
  /** Set while changes wait to be published. */
  #timer: NodeJS.Timeout | undefined
  #notBeforeMs = 0
  /** Whether all clusters are known. Publishing earlier would make an adopted gateway close the endpoints of the others. */
  #isComplete = false
  #publishing: Promise<void> = Promise.resolve()

  constructor(options: EndpointPublisherOptions) {
    this.#options = options
  }

  /** The endpoints of a cluster as they are now; none if it does not exist. */
  endpointsOf(name: string): RegionEndpoint[] {
    const { control, names } = this.#options
    const cluster = control.store.cluster(name)
    return cluster ? clusterEndpoints(control.store, cluster, control.observer.observe(), names.namespace) : []
  }

  /** Starts the gateway, and publishes the endpoints from now on. */
  async start(): Promise<void> {
    const { control } = this.#options
    this.#stopWatching = control.onChange((cluster) => this.update(cluster))
    await forEachInSlices(control.store.clusters(), ({ name }) => this.update(name))
    if (this.#stopWatching === undefined) return
    this.#isComplete = true
    this.#publish()
    await this.#publishing
  }

  /** Publishes the endpoints of a cluster if they have changed. */
  update(cluster: string): void {
    if (this.#stopWatching === undefined) return
    const endpoints = this.endpointsOf(cluster)
    if (isDeepStrictEqual(endpoints, this.#endpoints.get(cluster) ?? [])) return
    if (endpoints.length === 0) this.#endpoints.delete(cluster)
    else this.#endpoints.set(cluster, endpoints)
    if (!this.#isComplete) return
    // With a few clusters it takes no time, and clients of a failover wait for it.
    if (PAUSE_MS_PER_CLUSTER * this.#endpoints.size < 1) this.#publish()
    else this.#timer ??= setTimeout(() => this.#publish(), Math.max(0, this.#notBeforeMs - performance.now())).unref()
  }

  #publish(): void {
    this.#cancel()
    const { names, gatewayHost, say } = this.#options
    const endpoints = [...this.#endpoints.values()].flat()
    const published = names.publish(endpoints)
    const configured = gatewayHost
      .request('configureGateway', { endpoints: balancedEndpoints(endpoints) })
      .catch((error: unknown) => say(`gateway: ${messageOf(error)}`))
    this.#publishing = Promise.all([this.#publishing, published, configured]).then(() => {})
    this.#notBeforeMs = performance.now() + PAUSE_MS_PER_CLUSTER * this.#endpoints.size
  }

  #cancel(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  /** Resolves when clients find the endpoints as they are known now. */
  published(): Promise<void> {
    if (this.#timer !== undefined) this.#publish()
    return this.#publishing
  }

  async stop(): Promise<void> {
    this.#stopWatching?.()
    this.#stopWatching = undefined
    this.#cancel()
    await this.#options.gatewayHost.request('stopGateway', {})
    await this.#options.names.close()
  }
}
