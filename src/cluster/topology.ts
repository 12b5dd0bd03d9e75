/**
 * Tells all instances of each cluster about each other: SQL shows the members (`aurora_replica_status`), and clients use them
 * to find the writer. Serverless instances also get their capacity range, and the capacity of a writer that they follow.
 * Instances of a global database also get its status.
 */

import { TOPOLOGY_MS, topologyText } from '../engine/files/topology-file.ts'
import type { ClusterMember } from '../engine/interface/database-engine.ts'
import { type EndpointNamespace, endpointName } from '../gateway/endpoint-name.ts'
import type { InstanceHosts } from '../host/interface/host-agent.ts'
import type { ClusterRecord, InstanceRecord } from '../records/clusters/cluster-records.ts'
import { kindOf, supports } from '../records/clusters/kind-features.ts'
import { isMultiMaster } from '../records/clusters/writer-group.ts'
import { forEachInSlices } from '../system/time/time-slices.ts'
import { isAvailable, type Observation } from './decisions/availability.ts'
import { changedTargets } from './decisions/capacity-target.ts'
import { successorOf } from './decisions/promotion.ts'
import type { WatchedClusters } from './decisions/watched-clusters.ts'
import type { StatusExchange } from './global-clusters/status-exchange.ts'
import { instanceStatus } from './resource-descriptions.ts'

/**
 * Returns the members of a cluster. During a failover the old writer is still shown as the writer: clients use this list to
 * choose where to connect, and may try only once.
 * @param wallClockMs for times that users see
 */
export const topologyOf = (
  cluster: ClusterRecord,
  instances: readonly InstanceRecord[],
  observation: Observation,
  names: EndpointNamespace,
  wallClockMs: number,
): ClusterMember[] => {
  const writer = cluster.failover?.from ?? cluster.writer
  const readers = instances.filter((each) => each.name !== cluster.writer && isAvailable(each, observation))
  const successor = supports(kindOf(cluster), 'failover') ? successorOf(readers, observation.seen) : undefined
  return instances.map((instance) => {
    const seen = observation.seen.get(instance.name)
    const report = seen?.report ?? null
    const reportedAtMs = seen === undefined ? instance.createdMs : wallClockMs - (observation.nowMs - seen.reportedAtMs)
    return {
      name: instance.name,
      ...(instance.localName !== undefined && { localName: instance.localName }),
      role: instance.name === writer || isMultiMaster(cluster) ? 'writer' : 'reader',
      state: instanceStatus(cluster, instance, observation),
      run: instance.run,
      lagMs: report?.lagMs ?? null,
      walLsn: report?.position ?? null,
      updatedAt: new Date(reportedAtMs).toISOString(),
      cpu: null,
      endpoint: endpointName('instance', instance.name, names),
      address: { host: instance.address, port: cluster.settings.port },
      zone: instance.zone,
      ...(instance.name === successor && { isSuccessor: true }),
      ...(report?.promotion === 'possible' && { isPromotable: true }),
    }
  })
}

/** The pause for each instance: all are told about all, and during a failover with 15 readers something changes all the time. */
const PAUSE_MS = 20

/** The last update that the instances of a cluster received, and its time. */
interface Told {
  readonly text: string
  readonly atMs: number
  /** Set while a change waits to be sent. */
  timer?: NodeJS.Timeout
}

export class TopologyUpdates {
  readonly #control: WatchedClusters
  readonly #hosts: Pick<InstanceHosts, 'tell'>
  readonly #names: EndpointNamespace
  readonly #global: Pick<StatusExchange, 'updateFor'> | undefined
  #stopWatching = (): void => {}
  readonly #told = new Map<string, Told>()

  constructor(
    control: WatchedClusters,
    hosts: Pick<InstanceHosts, 'tell'>,
    names: EndpointNamespace,
    global?: Pick<StatusExchange, 'updateFor'>,
  ) {
    this.#global = global
    this.#control = control
    this.#hosts = hosts
    this.#names = names
  }

  /** Sends the topology after each change from now on. */
  start(): void {
    this.#stopWatching = this.#control.onChange((cluster) => this.#sendSoon(cluster))
  }

  /** Sends at once, unless the topology was sent a short time ago. */
  #sendSoon(cluster: string): void {
    const told = this.#told.get(cluster)
    const pauseMs = PAUSE_MS * this.#control.store.instancesOf(cluster).length
    const waitMs = told === undefined ? 0 : told.atMs + pauseMs - performance.now()
    if (told === undefined || waitMs <= 0) this.#send(cluster, true)
    else told.timer ??= setTimeout(() => this.#send(cluster, true), waitMs).unref()
  }

  /** Sends what has changed. Call it every second, as the lag of readers changes all the time. */
  refresh(): Promise<void> {
    return forEachInSlices(this.#control.store.clusters(), ({ name }) => this.#send(name, false))
  }

  /** @param isForced also without changes: an instance may be new */
  #send(name: string, isForced: boolean): void {
    const { store, observer } = this.#control
    const cluster = store.cluster(name)
    const told = this.#told.get(name)
    if (cluster === undefined) return void this.#told.delete(name)
    const instances = store.instancesOf(name)
    const observation = observer.observe()
    for (const [instance, target] of changedTargets(cluster, instances, observation.seen))
      this.#hosts.tell(instance, { do: 'capacity', target })
    const members = topologyOf(cluster, instances, observation, this.#names, Date.now())
    const lsn = observation.seen.get(cluster.writer ?? '')?.report?.vdl ?? null
    const own = members.map((each) => ({ ...each, position: each.walLsn }))
    const global = this.#global?.updateFor(cluster, own, lsn)
    const text = topologyText(members) + JSON.stringify(global ?? null)
    if (!isForced && text === told?.text && observation.nowMs - told.atMs < TOPOLOGY_MS) return
    clearTimeout(told?.timer)
    this.#told.set(name, { text, atMs: observation.nowMs })
    for (const instance of instances) {
      // An instance of an earlier version would refuse the whole command.
      const isTold = global !== undefined && observation.seen.get(instance.name)?.report?.holdsCommits !== null
      this.#hosts.tell(instance.name, { do: 'topology', members, ...(isTold && { global }) })
    }
  }

  stop(): void {
    this.#stopWatching()
    for (const { timer } of this.#told.values()) clearTimeout(timer)
  }
}
