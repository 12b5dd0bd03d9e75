/** Keeps names and the gateway up to date: both lead to the instances that an endpoint has at the moment. */

import type { BalancedEndpointSettings } from '../../gateway/gateway-command.ts'
import type { PublishedNames } from '../../gateway/published-names.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { messageOf } from '../../system/user-error.ts'
import type { WatchedClusters } from '../decisions/watched-clusters.ts'
import { type RegionEndpoint, regionEndpoints } from './region-endpoints.ts'

export interface EndpointPublisherOptions {
  readonly control: WatchedClusters
  readonly names: PublishedNames
  /** The host that runs the gateway. */
  readonly gatewayHost: HostAgent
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

export class EndpointPublisher {
  readonly #options: EndpointPublisherOptions
  /** undefined while nothing is published. */
  #stopWatching: (() => void) | undefined
  /** What was published last, as JSON. */
  #latest = ''
  #publishing: Promise<void> = Promise.resolve()

  constructor(options: EndpointPublisherOptions) {
    this.#options = options
  }

  endpoints(): RegionEndpoint[] {
    const { control, names } = this.#options
    return regionEndpoints(control.store, control.observer.observe(), names.namespace)
  }

  /** Starts the gateway, and publishes the endpoints from now on. */
  async start(): Promise<void> {
    this.#stopWatching = this.#options.control.onChange(() => this.publish())
    this.publish()
    await this.#publishing
  }

  /** Publishes the endpoints if they have changed. */
  publish(): void {
    if (this.#stopWatching === undefined) return
    const endpoints = this.endpoints()
    const text = JSON.stringify(endpoints)
    if (text === this.#latest) return
    this.#latest = text
    const { names, gatewayHost, say } = this.#options
    const published = names.publish(endpoints)
    const configured = gatewayHost
      .request('configureGateway', { endpoints: balancedEndpoints(endpoints) })
      .catch((error: unknown) => say(`gateway: ${messageOf(error)}`))
    this.#publishing = Promise.all([this.#publishing, published, configured]).then(() => {})
  }

  /** Resolves when clients find the endpoints as they are known now. */
  published(): Promise<void> {
    return this.#publishing
  }

  async stop(): Promise<void> {
    this.#stopWatching?.()
    this.#stopWatching = undefined
    await this.#options.gatewayHost.request('stopGateway', {})
    await this.#options.names.close()
  }
}
