/** `borealis up --listen`: the writer of a cluster at an address that clients on other machines can reach. */

import { clientAddress, engineProxy } from '../cluster/endpoints/engine-proxy.ts'
import { Forwarder } from '../gateway/forwarder.ts'
import { formatSocketAddress, type SocketAddress } from '../gateway/socket-address.ts'
import { ownerOf } from '../records/accounts/owner.ts'
import type { ClusterRecord, InstanceRecord } from '../records/clusters/cluster-records.ts'
import type { Region } from '../region/region.ts'
import { mayConnect } from '../services/network/connection-rules.ts'
import { messageOf, UserError } from '../system/user-error.ts'

const ALL_ADDRESSES = ['0.0.0.0', '::']

/** A port that is used at all addresses is not free at the addresses of instances. New clusters choose another one. */
function portProblem({ store }: Region, { address, port }: SocketAddress): string | undefined {
  const cluster = ALL_ADDRESSES.includes(address) && store.clusters().find(({ settings }) => settings.port === port)
  return cluster ? `cluster ${cluster.name} uses port ${port} at its own addresses` : undefined
}

function isAllowed(
  { store, control }: Region,
  cluster: ClusterRecord,
  writer: InstanceRecord,
  client: string,
): boolean {
  const owner = { ...ownerOf(control, store.database, cluster), zones: control.zones }
  return mayConnect(owner, { ...cluster.settings, publiclyAccessible: writer.settings.publiclyAccessible }, client)
}

const REPORT_MS = 60_000
const ADDRESSES_MAX = 10_000

/** Reports refused connections, once a minute for each address. */
class RefusalLog {
  readonly #say: (line: string) => void
  #reported = new Set<string>()
  #sinceMs = 0

  constructor(say: (line: string) => void) {
    this.#say = say
  }

  add(cluster: string, client: string): void {
    if (performance.now() - this.#sinceMs > REPORT_MS) {
      this.#reported = new Set()
      this.#sinceMs = performance.now()
    }
    if (this.#reported.has(client) || this.#reported.size >= ADDRESSES_MAX) return
    this.#reported.add(client)
    this.#say(`cluster ${cluster}: a connection from ${client} was refused, as its security groups do not allow it`)
  }
}

/**
 * Forwards connections to the writer; after a failover, new ones go to the new writer. @throws UserError when the address
 * cannot be used
 */
export async function forwardToWriter(
  region: Region,
  cluster: string,
  listen: SocketAddress,
  say: (line: string) => void,
): Promise<Forwarder> {
  const refusals = new RefusalLog(say)
  const forwarder = new Forwarder((client) => {
    const record = region.store.cluster(cluster)
    const writer = record?.writer == null ? undefined : region.store.instance(record.writer)
    if (record === undefined || writer === undefined) return undefined
    if (!isAllowed(region, record, writer, client)) {
      refusals.add(cluster, client)
      return undefined
    }
    const seen = region.hosts.seen().get(writer.name)
    const address = clientAddress(writer.address, engineProxy(region.store, record), seen)
    return { address, port: record.settings.port }
  })
  try {
    const problem = portProblem(region, listen)
    if (problem !== undefined) throw new UserError(problem)
    await forwarder.listen(listen)
    return forwarder
  } catch (cause) {
    await region.stop()
    const problem = `--listen ${formatSocketAddress(listen)} is not possible: ${messageOf(cause)}`
    throw new UserError(`${problem}; choose another address or port`, { cause })
  }
}
