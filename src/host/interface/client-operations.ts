/** The requests with which the control plane lets clients on a host find and use databases, wherever these run. */

import type { Admission } from '../../gateway/admission.ts'
import type { Endpoint } from '../../gateway/endpoint.ts'
import type { EndpointNamespace } from '../../gateway/endpoint-name.ts'
import type { FixedPort, PublishedPort } from '../../gateway/fixed-port.ts'
import type { NamePlaces } from '../../gateway/name-places.ts'
import type { NamesStatus } from '../../gateway/published-names.ts'
import type { SocketAddress } from '../../gateway/socket-address.ts'
import type { HostNetwork, RegionTable } from '../../network/table.ts'
import type { TransferOperations } from './transfer-operations.ts'

export interface EndpointsRequest {
  readonly namespace: EndpointNamespace
  /** null: the host's own settings. */
  readonly places: NamePlaces | null
  /** `admission`: an index into `admissions`. Without it, no client on another machine may connect. */
  readonly endpoints: readonly (Endpoint & {
    readonly admission?: number
    readonly fixedPorts?: readonly PublishedPort[]
  })[]
  /** Each only once, as it may have a thousand ranges. */
  readonly admissions?: readonly Admission[]
}

/** The destination of connections to the address of `borealis up --listen`. */
export interface ListenTarget extends Admission {
  readonly writer: SocketAddress
}

/** A fixed port or a health port on one host. */
export interface PortState extends SocketAddress {
  /** Why the host does not or cannot listen there. */
  readonly problem: string | null
}

/** The route by which the engines of a host have IAM tokens verified. */
export interface LoginRoute {
  /** The port that engines know. */
  readonly port: number
  /** The machine of the active manager. */
  readonly manager: string
}

/** The addresses at which machines outside of the region reach the endpoints through one host. */
export interface ExternalStatus {
  readonly range: string
  /** null while there is no DNS server for them. */
  readonly dns: string | null
  /** Addresses by the DNS name of their endpoint. */
  readonly addresses: Readonly<Record<string, string>>
}

/** The parts of `borealis status` that differ between hosts. */
export interface HostDescription {
  readonly agentPid: number
  /** null before endpoints were published. */
  readonly names: NamesStatus | null
  /** The addresses that names of endpoints resolve to on this host. */
  readonly resolved: Readonly<Record<string, readonly string[]>>
  readonly changes: readonly string[]
  readonly durabilityProblem: string | null
  /** Agents of earlier versions omit the remaining fields. */
  readonly external?: ExternalStatus | null
  readonly networkProblems?: readonly string[]
  readonly missingSettings?: readonly string[]
  /** The addresses at which its gateway has confirmed that it listens. */
  readonly gatewayAddresses?: readonly string[]
}

export interface NetworkReport {
  readonly host: HostNetwork
  /** The revision of the table in its file; null before this agent has got one. */
  readonly revision: string | null
  /** Why the host cannot apply it. */
  readonly problem: string | null
}

export interface ClientOperations extends TransferOperations {
  /** Replaces the network table, before the agent handles any later request. */
  setNetworkTable: { takes: { readonly table: RegionTable; readonly revision: string }; answers: null }
  /** @param probes whether to test that the kernel allows brokers */
  describeNetwork: { takes: { readonly probes: boolean }; answers: NetworkReport }
  /** Replaces the endpoints in the hosts file, the DNS server and the gateway. Answers when clients find them. */
  publishEndpoints: { takes: EndpointsRequest; answers: null }
  /** Removes the names from the hosts file, and stops the DNS server and the gateway. */
  withdrawEndpoints: { takes: Readonly<Record<string, never>>; answers: null }
  /** @param instances the names of those that belong to this host */
  describeHost: { takes: { readonly instances: readonly string[] }; answers: HostDescription }
  /** Replaces `authority.crt`, by which clients verify servers. */
  setAuthorityCertificate: { takes: { readonly certificate: string }; answers: null }
  /** @param target null: connections are refused */
  setListenTarget: { takes: { readonly target: ListenTarget | null }; answers: null }
  /** Says whether the gateway listens on fixed ports and their health ports. */
  describePorts: { takes: { readonly ports: readonly FixedPort[] }; answers: readonly PortState[] }
  /** Says whether it could. */
  testPort: { takes: FixedPort; answers: readonly PortState[] }
  forwardLogins: { takes: LoginRoute; answers: null }
}
