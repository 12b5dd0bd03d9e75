/** Publishes the writer endpoints of global clusters in this region, and tells the other regions where its own writers are. */
import { createHash } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { type PublishedEndpoint, withAdmissions } from '../../cluster/endpoints/endpoint-admission.ts'
import { isPromotionPending } from '../../cluster/global-clusters/changes.ts'
import {
  CLOSED_ADDRESS,
  globalEndpointName,
  remoteWriterAddresses,
} from '../../cluster/global-clusters/global-endpoint.ts'
import { roleChangeOf } from '../../cluster/global-clusters/global-status.ts'
import type { EndpointPublisher } from '../../cluster/reconcile/endpoint-publisher.ts'
import type { RegionControl } from '../../control/region-control.ts'
import { NO_CLIENTS } from '../../gateway/admission.ts'
import type { Machines } from '../../host/machines.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { type GlobalRecord, primaryOf, type WriterPlace } from '../../records/global/global-records.ts'
import { globalOfCluster } from '../../records/global/global-table.ts'

export interface GlobalEndpointsOptions {
  readonly control: RegionControl
  readonly endpoints: EndpointPublisher
  readonly machines: Machines
}

/** An endpoint keeps its external addresses, so this only finds hosts that come and go. */
const EXTERNAL_CHECK_MS = 5000

/** Processes have the same loopback addresses if they share a kernel and a network namespace. */
function loopbackNetwork(): string {
  const identity = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8') + readlinkSync('/proc/self/ns/net')
  return createHash('sha256').update(identity).digest('hex').slice(0, 32)
}

export class GlobalEndpoints {
  readonly #options: GlobalEndpointsOptions
  readonly #network = loopbackNetwork()
  /** The external addresses of endpoints by their names, for each host that has answered. */
  readonly #external = new Map<string, Readonly<Record<string, string>>>()
  #checkExternalAtMs = 0

  constructor(options: GlobalEndpointsOptions) {
    this.#options = options
    const { control, endpoints } = options
    control.globals.locateWritersWith((cluster) => this.#placeOf(cluster))
    control.globals.onRound(() => {
      const records = control.globals.all().map(({ record }) => record)
      const shown = records.filter(({ kind, isDeleted }) => kind === 'global' && !isDeleted)
      endpoints.setGlobalEndpoints(shown.flatMap((record) => this.endpointOf(record) ?? []))
    })
  }

  #writerOf({ name }: ClusterRecord) {
    return this.#options.endpoints.endpointsOf(name).find(({ type }) => type === 'writer')
  }

  #placeOf(cluster: ClusterRecord): WriterPlace | undefined {
    const writer = this.#writerOf(cluster)
    if (writer === undefined) return undefined
    this.#checkExternal()
    const externalAddresses = writer.addresses.length > 0 ? this.#externalAddresses(cluster, writer.dnsName) : []
    return { network: this.#network, addresses: writer.addresses, externalAddresses, port: writer.port }
  }

  /** Keeps the recorded addresses while hosts have yet to report, or the name would vanish in other regions at each takeover. */
  #externalAddresses({ resourceId }: ClusterRecord, dnsName: string): readonly string[] {
    const { control, machines } = this.#options
    const reported = [...this.#external.values()].flatMap((addresses) => addresses[dnsName] ?? []).sort()
    if (reported.length > 0 || machines.list().every(({ name }) => this.#external.has(name))) return reported
    const member = globalOfCluster(control.store.database, resourceId)?.members.find(({ id }) => id === resourceId)
    return member?.facts.writer?.externalAddresses ?? []
  }

  #checkExternal(): void {
    if (performance.now() < this.#checkExternalAtMs) return
    this.#checkExternalAtMs = performance.now() + EXTERNAL_CHECK_MS
    const { machines } = this.#options
    const names = machines.list().map(({ name }) => name)
    for (const name of this.#external.keys()) if (!names.includes(name)) this.#external.delete(name)
    for (const name of names)
      machines
        .agent(name)
        .request('describeHost', { instances: [] })
        .then(({ external }) => {
          const hasPublished = external == null || Object.keys(external.addresses).length > 0
          if (hasPublished) this.#external.set(name, external?.addresses ?? {})
        })
        .catch(() => this.#external.delete(name))
  }

  /** @returns undefined while there is no primary */
  endpointOf(record: GlobalRecord): PublishedEndpoint | undefined {
    const { isReachable } = this.#options.control.globals
    const endpoint = this.#toWriter(record)
    const { to } = roleChangeOf(record, isReachable) ?? {}
    if (endpoint === undefined || endpoint.addresses.length > 0 || to === undefined) return endpoint
    // A region that is cut off does not learn the end of the change, and must let other machines ask the next DNS server.
    return { ...(isReachable(to.region) && { admission: NO_CLIENTS }), ...endpoint, addresses: [CLOSED_ADDRESS] }
  }

  #toWriter(record: GlobalRecord): PublishedEndpoint | undefined {
    const { control } = this.#options
    const dnsName = globalEndpointName(record, control.globals.domain)
    const primary = primaryOf(record)
    if (primary === undefined) return undefined
    const cluster = primary.region === control.region ? control.store.clusterById(primary.id) : undefined
    const writer = cluster && !isPromotionPending(record) ? this.#writerOf(cluster) : undefined
    if (cluster !== undefined && writer !== undefined)
      return { ...writer, ...withAdmissions(control, cluster, [writer])[0], dnsName, stableAddress: undefined }
    // Without an admission, other machines ask the next DNS server: the primary's region checks their security groups.
    const addresses = remoteWriterAddresses(record, this.#network)
    return { dnsName, type: 'writer', port: primary.facts.writer?.port ?? 0, addresses, balancer: null }
  }
}
