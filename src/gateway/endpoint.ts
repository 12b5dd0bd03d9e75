/** An endpoint: a name that never changes, and the addresses that it leads to now. */
import type { EndpointType } from './endpoint-name.ts'

export interface Endpoint {
  /** The name in DNS, in lower case. */
  readonly dnsName: string
  readonly type: EndpointType
  readonly port: number
  /** Addresses of the current members; empty while there are none. */
  readonly addresses: readonly string[]
  /** The address of the endpoint's load balancer; null for endpoints that have none. */
  readonly balancer: string | null
  /**
   * The address at which the gateway forwards to a cluster's writer, for clients that cannot resolve the name. The name itself
   * resolves to the writer, which saves the hop.
   */
  readonly stableAddress?: string | undefined
}

/** The address for clients and files that support only one for a name; undefined while there is none. */
export const connectAddress = ({ balancer, addresses }: Endpoint): string | undefined => balancer ?? addresses[0]

/** Whether the name resolved to addresses of the endpoint, and to no other. */
export const resolvesCorrectly = ({ balancer, addresses }: Endpoint, resolved: readonly string[]): boolean =>
  resolved.length > 0 && resolved.every((each) => each === balancer || addresses.includes(each))

/**
 * Returns the host for clients on a machine: the endpoint's name when it resolves correctly there, or when the endpoint has no
 * address; otherwise the address.
 */
export const connectableHost = (endpoint: Endpoint, resolved: readonly string[] = []): string =>
  resolvesCorrectly(endpoint, resolved) ? endpoint.dnsName : (connectAddress(endpoint) ?? endpoint.dnsName)
