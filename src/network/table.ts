/** The network table: everything that `decide` needs to know about a region, as JSON. */

/** `log`: connections that the rules refuse are logged, and proceed. */
export const NETWORK_MODES = ['enforce', 'log'] as const
export type NetworkMode = (typeof NETWORK_MODES)[number]

/** A security group rule that applies to TCP. */
export interface Rule {
  readonly fromPort: number
  readonly toPort: number
  /** A CIDR block, or the id of a security group. */
  readonly peer: string
}

export interface Group {
  readonly id: string
  readonly inbound: readonly Rule[]
  readonly outbound: readonly Rule[]
}

export interface Placement {
  readonly account: string
  readonly vpc: string
  /** Security group ids; null: no group filters its traffic. */
  readonly groups: readonly string[] | null
}

/** The network interface of an instance, or of a proxy endpoint in one subnet. */
export interface NetworkInterface {
  readonly name: string
  /** The loopback addresses that lead to it: its own, and those of its front end, SQL proxy and forwarding pool. */
  readonly addresses: readonly string[]
  /** An address of its subnet, which CIDR rules are matched against. It carries no traffic. */
  readonly privateAddress: string
  readonly isPublic: boolean
}

/** A cluster, or an endpoint of a DB proxy. */
export interface Member extends Placement {
  /** The resource id. */
  readonly id: string
  readonly kind: 'cluster' | 'proxy'
  readonly name: string
  readonly port: number
  readonly interfaces: readonly NetworkInterface[]
  /** Instances that only their own cluster can reach: temporary ones, and the base of a DSQL cluster. */
  readonly internal?: readonly NetworkInterface[]
  /** The loopback addresses that can lead to any of its interfaces. */
  readonly balancers: readonly string[]
  /** The Group Replication ports of a multi-master cluster, at 127.0.0.1. */
  readonly groupPorts?: readonly number[]
  /** Set for a job's copy of a cluster, whose functions must not act on other systems. */
  readonly isTemporary?: true
  /** The blue/green deployment of which it is a side. */
  readonly deployment?: string
  /** The resource ids of an endpoint's proxy, and of its registered cluster. */
  readonly proxy?: { readonly id: string; readonly cluster: string | null }
  /** The server that its import follows. */
  readonly importSource?: { readonly host: string; readonly port: number }
}

export type Service = 'API' | 'DNS server' | 'relay' | 'etcd' | 'link' | 'health check' | 'gateway'

/** A TCP listener of the region outside of its loopback ranges. */
export interface HostListener {
  /** An IP address; `0.0.0.0` and `::` stand for all addresses of the host. */
  readonly address: string
  readonly port: number
  readonly service: Service
  /** The member's loopback address to which a `gateway` listener forwards; missing while there is none. */
  readonly target?: string | undefined
}

export interface HostNetwork {
  readonly name: string
  /** The source of the entry: the control plane's records, the host itself, or the published endpoints. */
  readonly origin: 'records' | 'host' | 'fixed ports'
  readonly addresses: readonly string[]
  readonly listeners: readonly HostListener[]
  readonly externalRange?: string | undefined
}

/** The part that the control plane sends to every host. */
export interface RegionTable {
  readonly mode: NetworkMode
  readonly members: readonly Member[]
  readonly groups: readonly Group[]
  /** A host can have several entries, which add up. */
  readonly hosts: readonly HostNetwork[]
  readonly loginServer: { readonly address: string; readonly port: number } | null
}

export interface NetworkTable extends RegionTable {
  /** The host whose connections are decided. */
  readonly self: string
  /** The addresses of each `importSource.host`, as this host resolves it. */
  readonly resolved: readonly { readonly host: string; readonly addresses: readonly string[] }[]
}

/** A program of `borealis exec`. */
export interface ProgramSource extends Placement {
  readonly kind: 'program'
  readonly subnet: string
  readonly privateAddress: string
}

/** An instance is identified by its own loopback address, which renames and switchovers do not change. */
export type Source = { readonly kind: 'instance'; readonly address: string } | ProgramSource

/** The destination of a TCP connection, with what the source's host knows about it (`observeTarget`). */
export interface Target {
  /** IPv4 or IPv6, in any notation. */
  readonly address: string
  readonly port: number
  /** Whether the address belongs to this host. */
  readonly isLocal: boolean
  /** Whether a process of this host listens on the port at all addresses, and thus also at those of clusters. */
  readonly hasWildcardListener: boolean
}

export interface Decision {
  /** The verdict of the rules, whatever the mode. */
  readonly isAllowed: boolean
  /** The rule that applies or is missing. Like `target`, it names nothing of another account than the source's. */
  readonly reason: string
  /** `cluster shop (127.20.0.5:5432)`, or only address and port. */
  readonly target: string
  /** Set if the table lacks the source or the target, which a newer table may have. */
  readonly isUnknown?: true
  /** Set for a refusal that also applies in the mode `log`. */
  readonly isAlwaysEnforced?: true
}

/** The VPC that stands for the hosts' own network. */
export const DEFAULT_VPC = 'vpc-default'
