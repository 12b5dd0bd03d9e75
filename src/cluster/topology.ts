/**
 * Tells all instances of each cluster about each other: SQL shows the members (`aurora_replica_status`), and clients use them
 * to find the writer.
 */

import type { ClusterMember } from '../engine/interface/database-engine.ts'
import { TOPOLOGY_MS, topologyText } from '../engine/process/topology-file.ts'
import { type EndpointNamespace, endpointName } from '../gateway/endpoint-name.ts'
import type { InstanceHosts } from '../host/interface/host-agent.ts'
import type { ClusterRecord, InstanceRecord } from '../records/clusters/cluster-records.ts'
import type { Observation } from './decisions/availability.ts'
import type { WatchedClusters } from './decisions/watched-clusters.ts'
import { instanceStatus } from './resource-descriptions.ts'

/**
 * During a failover the old writer is still shown as the writer: clients use this list to choose where to connect, and may try
 * only once.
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
  return instances.map((instance) => {
    const seen = observation.seen.get(instance.name)
    const report = seen?.report ?? null
    const heardMs = seen === undefined ? instance.createdMs : wallClockMs - (observation.nowMs - seen.heardMs)
    return {
      name: instance.name,
      role: instance.name === writer ? 'writer' : 'reader',
      state: instanceStatus(cluster, instance, observation),
      run: instance.run,
      lagMs: report?.lagMs ?? null,
      walLsn: report?.walLsn ?? null,
      updatedAt: new Date(heardMs).toISOString(),
      cpu: null,
      endpoint: endpointName('instance', instance.name, names),
      address: { host: instance.address, port: cluster.settings.port },
      zone: instance.zone,
    }
  })
}

/** Per instance: all are told about all, and during a failover with 15 readers something changes all the time. */
const PAUSE_MS = 20

export class TopologyUpdates {
  readonly #control: WatchedClusters
  readonly #hosts: Pick<InstanceHosts, 'tell'>
  readonly #names: EndpointNamespace
  #stopWatching = (): void => {}
  #sentMs = 0
  #timer: NodeJS.Timeout | undefined
  /** What the instances of each cluster were told last, and when. */
  readonly #told = new Map<string, { readonly text: string; readonly atMs: number }>()

  constructor(control: WatchedClusters, hosts: Pick<InstanceHosts, 'tell'>, names: EndpointNamespace) {
    this.#control = control
    this.#hosts = hosts
    this.#names = names
  }

  /** Sends the topology after each change from now on. */
  start(): void {
    this.#stopWatching = this.#control.onChange(() => this.#sendSoon())
  }

  /** Sends at once, unless the topology was sent a short time ago. */
  #sendSoon(): void {
    const waitMs = this.#sentMs + PAUSE_MS * this.#control.store.instances().length - performance.now()
    if (waitMs <= 0) this.#send(true)
    else this.#timer ??= setTimeout(() => this.#send(true), waitMs).unref()
  }

  /** Sends what has changed. Call it every second, as the lag of readers changes all the time. */
  refresh(): void {
    this.#send(false)
  }

  /** @param sendsAll also to clusters without changes: an instance may be new */
  #send(sendsAll: boolean): void {
    this.#cancel()
    const nowMs = performance.now()
    this.#sentMs = nowMs
    const { store } = this.#control
    const observation = this.#control.observer.observe()
    const clusters = store.clusters()
    for (const name of this.#told.keys()) if (store.cluster(name) === undefined) this.#told.delete(name)
    for (const cluster of clusters) {
      const instances = store.instancesOf(cluster.name)
      const members = topologyOf(cluster, instances, observation, this.#names, Date.now())
      const told = this.#told.get(cluster.name)
      const text = topologyText(members)
      if (!sendsAll && text === told?.text && nowMs - told.atMs < TOPOLOGY_MS) continue
      this.#told.set(cluster.name, { text, atMs: nowMs })
      for (const { name } of instances) this.#hosts.tell(name, { do: 'topology', members })
    }
  }

  #cancel(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }

  stop(): void {
    this.#stopWatching()
    this.#cancel()
  }
}
