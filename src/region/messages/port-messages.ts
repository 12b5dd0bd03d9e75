/** The arguments and results of the commands about fixed ports. */
import type { EndpointType } from '../../gateway/endpoint-name.ts'
import type { Binding, FixedPort } from '../../gateway/fixed-port.ts'

export interface PortEndpoint {
  /** The name of the cluster, or of the proxy. */
  readonly cluster: string
  readonly type: EndpointType | 'proxy'
  /** The name of the custom endpoint, the instance or the proxy's endpoint; otherwise that of the cluster. */
  readonly endpoint: string
}

export interface PortRequest extends PortEndpoint {
  readonly port: number
  /** null: `host` with several hosts, otherwise `localhost`. */
  readonly bind: Binding | null
  readonly healthPort: number | null
  readonly names: readonly string[]
}

export interface PortOnHost {
  readonly host: string
  /** `unknown`: the host has not responded. */
  readonly state: 'listening' | 'failed' | 'unknown'
  /** null unless it listens. */
  readonly address: string | null
  readonly problem: string | null
}

/** An entry of `port list --json`. */
export interface PortStatus extends FixedPort, PortEndpoint {
  readonly names: readonly string[]
  readonly hosts: readonly PortOnHost[]
}

export interface PortCommandTypes {
  /** Responds when all hosts that respond listen, or have had the time for it. */
  setPort: { argument: PortRequest; result: PortStatus }
  listPorts: { argument: Record<string, never>; result: readonly PortStatus[] }
  /** Responds with the hosts that have not confirmed that the port is closed. */
  removePort: { argument: { readonly port: number }; result: readonly string[] }
}
