/** `/metrics` for Prometheus: clusters, instances, storage, and response times of the API. */

import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { RegionPlane } from '../control/interface/control-plane.ts'
import type { AverageLoad } from '../insights/recording/load-recorder.ts'
import { SPACE_LEVELS } from '../protocol/calls.ts'
import { forEachInSlices } from '../system/time/time-slices.ts'
import type { NodeLag } from '../volume/fleet/copy-survey.ts'

/** Seconds. A `Describe` request takes one or two milliseconds; a second is too long. */
const BUCKETS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1]

const ENGINE_COUNTERS = [
  ['borealis_engine_commits_total', 'commits', 'Transactions that an engine has committed.'],
  ['borealis_engine_deadlocks_total', 'deadlocks', 'Deadlocks that an engine has ended.'],
  ['borealis_engine_blocks_hit_total', 'blocksHit', 'Blocks that an engine found in its own buffers.'],
  ['borealis_engine_blocks_read_total', 'blocksRead', 'Blocks that an engine has read from its files.'],
] as const

const LOAD_GAUGES: readonly (readonly [name: string, figure: (load: AverageLoad) => number, help: string])[] = [
  ['borealis_db_load', ({ total }) => total, 'Average active sessions of the last seconds: DBLoad.'],
  ['borealis_db_load_cpu', ({ cpu }) => cpu, 'Average active sessions without a wait event: DBLoadCPU.'],
  ['borealis_db_load_non_cpu', ({ total, cpu }) => total - cpu, 'Average active sessions that wait: DBLoadNonCPU.'],
]

const LAG_GAUGES: readonly (readonly [name: string, figure: (lag: NodeLag) => number | null, help: string])[] = [
  ['borealis_storage_node_lag_bytes', ({ lagBytes }) => lagBytes, 'Log that the copies on a storage node lack.'],
  [
    'borealis_storage_node_unready_copies',
    ({ copies }) => copies.length,
    'Copies on a storage node that cannot acknowledge a write now.',
  ],
  [
    'borealis_storage_node_unready_seconds',
    ({ unreadyMs }) => unreadyMs / 1000,
    'The longest time for which a copy on a storage node could not acknowledge a write, up to now.',
  ],
]

const HISTORY_GAUGES = [
  ['borealis_history_bytes', 'bytes', 'Volume log that a cluster keeps as history, counting one copy.'],
  ['borealis_history_budget_bytes', 'budgetBytes', 'The history above which a cluster trims what is backed up.'],
  ['borealis_history_daily_growth_bytes', 'growthBytesPerDay', 'Volume log that a cluster writes in a day.'],
  ['borealis_history_needed_bytes', 'neededBytes', 'The size at which the history levels off at that growth.'],
  ['borealis_history_fits', 'fits', '1 if storage has room for that size, otherwise 0.'],
] as const

export class ApiMetrics {
  readonly #registry = new Registry()
  #collecting: Promise<unknown> = Promise.resolve()
  readonly #requests: Histogram<'service' | 'status'>

  constructor(plane: RegionPlane) {
    this.#requests = new Histogram({
      name: 'borealis_api_request_seconds',
      help: 'How long requests of the API took, by service and HTTP status.',
      labelNames: ['service', 'status'],
      buckets: BUCKETS,
      registers: [this.#registry],
    })
    this.#gauge(
      'borealis_cluster_info',
      '1 for each cluster, with its status.',
      ['cluster', 'engine_version', 'status'],
      async (gauge) => {
        await forEachInSlices(plane.clustersFrom(''), ({ name, engineVersion, status }) => {
          gauge.set({ cluster: name, engine_version: engineVersion, status }, 1)
        })
      },
    )
    this.#gauge(
      'borealis_instance_info',
      '1 for each instance, with its role and status.',
      ['cluster', 'instance', 'class', 'zone', 'role', 'status'],
      async (gauge) => {
        await forEachInSlices(plane.instancesFrom(''), ({ name, cluster, zone, role, status, settings }) => {
          gauge.set({ cluster, instance: name, class: settings.instanceClass, zone, role, status }, 1)
        })
      },
    )
    this.#gauge(
      'borealis_volume_bytes_used',
      'Bytes of the volume of a cluster that are in use.',
      ['cluster'],
      async (gauge) => {
        await forEachInSlices(plane.clustersFrom(''), ({ name, volume }) => {
          if (volume.bytesUsed !== null) gauge.set({ cluster: name }, volume.bytesUsed)
        })
      },
    )
    this.#gauge(
      'borealis_replica_lag_seconds',
      'How far a reader is behind its writer.',
      ['cluster', 'instance'],
      async (gauge) => {
        await forEachInSlices(plane.instancesFrom(''), ({ name, cluster, lagMs }) => {
          if (lagMs !== null) gauge.set({ cluster, instance: name }, lagMs / 1000)
        })
      },
    )
    this.#measureStorage(plane)
    this.#measureCopies(plane)
    this.#measureHistory(plane)
    this.#measureCompaction(plane)
    this.#countEngines(plane)
    this.#measureLoad(plane)
  }

  /** Registers a gauge that is reset and filled again for each request. */
  #gauge(name: string, help: string, labelNames: string[], fill: (gauge: Gauge) => void | Promise<void>): void {
    new Gauge({
      name,
      help,
      labelNames,
      registers: [this.#registry],
      collect() {
        this.reset()
        return fill(this)
      },
    })
  }

  /** Only instances with Performance Insights have these. */
  #measureLoad(plane: RegionPlane): void {
    for (const [name, figure, help] of LOAD_GAUGES)
      this.#gauge(name, help, ['cluster', 'instance'], (gauge) => {
        for (const { cluster, instance, load } of plane.insights.currentLoads())
          gauge.set({ cluster, instance }, figure(load))
      })
  }

  #measureCopies(plane: RegionPlane): void {
    for (const [name, figure, help] of LAG_GAUGES)
      this.#gauge(name, help, ['node'], (gauge) => {
        for (const lag of plane.storage.lag ?? []) {
          const value = figure(lag)
          if (value !== null) gauge.set({ node: lag.node }, value)
        }
      })
  }

  #measureHistory(plane: RegionPlane): void {
    for (const [name, figure, help] of HISTORY_GAUGES)
      this.#gauge(name, help, ['cluster'], (gauge) => {
        for (const { cluster, [figure]: value } of plane.storage.history?.values() ?? [])
          if (value !== null) gauge.set({ cluster }, Number(value))
      })
  }

  #measureCompaction(plane: RegionPlane): void {
    this.#gauge(
      'borealis_storage_node_compaction_backlog_bytes',
      'Bytes on a storage node that wait for a merge, or for garbage collection.',
      ['node', 'kind'],
      (gauge) => {
        for (const [node, { mergeBytes, garbageBytes }] of plane.storage.compaction ?? []) {
          gauge.set({ node, kind: 'merge' }, mergeBytes)
          gauge.set({ node, kind: 'garbage' }, garbageBytes)
        }
      },
    )
  }

  /** Disk space. Alerts should use `borealis_storage_level`, which follows the storage nodes' own limits. */
  #measureStorage(plane: RegionPlane): void {
    this.#gauge(
      'borealis_storage_node_free_bytes',
      'Bytes that are free on the disk of a storage node.',
      ['node'],
      (gauge) => {
        for (const { node, freeBytes } of plane.storage.space?.nodes ?? []) gauge.set({ node }, freeBytes)
      },
    )
    this.#gauge(
      'borealis_storage_level',
      'Room of the storage: 0 ample, 1 low, 2 the past is kept for a shorter time, 3 tables do not grow, 4 writes wait.',
      [],
      (gauge) => {
        const { space } = plane.storage
        if (space !== null) gauge.set(SPACE_LEVELS.indexOf(space.level))
      },
    )
    this.#gauge(
      'borealis_local_storage_free_bytes',
      'Bytes that are free on the disk for temporary files and logs of instances.',
      [],
      (gauge) => {
        const { localFreeBytes } = plane.storage
        if (localFreeBytes !== null) gauge.set(localFreeBytes)
      },
    )
  }

  /** Counters of the engines since they started. */
  #countEngines(plane: RegionPlane): void {
    this.#gauge('borealis_connections', 'Client sessions of an instance.', ['cluster', 'instance'], async (gauge) => {
      await forEachInSlices(plane.instancesFrom(''), ({ name, cluster, connections }) => {
        if (connections !== null) gauge.set({ cluster, instance: name }, connections)
      })
    })
    for (const [name, figure, help] of ENGINE_COUNTERS)
      new Counter({
        name,
        help,
        labelNames: ['cluster', 'instance'],
        registers: [this.#registry],
        async collect() {
          this.reset()
          await forEachInSlices(plane.instancesFrom(''), ({ name: instance, cluster, activity }) => {
            if (activity !== null) this.inc({ cluster, instance }, activity[figure])
          })
        },
      })
  }

  /** Records a response. */
  observe(service: string, status: number, seconds: number): void {
    this.#requests.observe({ service, status: `${status}` }, seconds)
  }

  get contentType(): string {
    return this.#registry.contentType
  }

  /** One request at a time, as the metrics are reset and filled again for each. */
  text(): Promise<string> {
    const text = this.#collecting.then(() => this.#collect())
    this.#collecting = text.catch(() => {})
    return text
  }

  async #collect(): Promise<string> {
    const parts: string[] = []
    await forEachInSlices(this.#registry.getMetricsAsArray(), async ({ name }) => {
      parts.push(await this.#registry.getSingleMetricAsString(name))
    })
    return `${parts.join('\n\n')}\n`
  }
}
