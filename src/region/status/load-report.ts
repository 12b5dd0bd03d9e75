/** The answer to `borealis top`: the load of one instance, by time, wait event and statement. */

import type { RegionControl } from '../../control/region-control.ts'
import { floorTo, LOAD, SAMPLING_INTERVAL } from '../../insights/history/load-block.ts'
import type { HistoryExtent, StatementLoad } from '../../insights/queries/query-types.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { roleOf } from '../../records/clusters/writer-group.ts'
import { UserError } from '../../system/user-error.ts'

/** More than a terminal shows. */
const ROWS_MAX = 50
const POINTS_MAX = 300
const PERIODS = [1, 60, 3600]
const LONGEST_PERIOD = 86_400

export interface LoadRequest {
  /** An instance, or a cluster for its writer. */
  readonly name: string
  /** The length of the time, which ends now. */
  readonly seconds: number
}

export interface LoadReport {
  readonly instance: string
  readonly cluster: string
  readonly role: 'writer' | 'reader'
  /** Unix seconds. */
  readonly from: number
  readonly to: number
  /** Average active sessions; null: the instance was not sampled in this time. */
  readonly load: number | null
  /** The load of equal periods, oldest first. */
  readonly points: readonly (number | null)[]
  /** The longest time between two samples, in seconds. */
  readonly samplingInterval: number | null
  readonly waits: readonly { readonly wait: string; readonly load: number }[]
  readonly statements: readonly StatementLoad[]
  readonly history: HistoryExtent
  /** The present load of the cluster's other sampled instances. */
  readonly others: readonly { readonly instance: string; readonly load: number }[]
}

function findInstance({ store }: RegionControl, name: string): InstanceRecord {
  const cluster = store.cluster(name)
  const first = cluster?.secondary && store.instancesOf(name)[0]
  const instance = first ?? store.instance(cluster === undefined ? name : (cluster.writer ?? ''))
  if (instance === undefined)
    throw new UserError(
      cluster === undefined
        ? `there is no cluster or instance ${name}: see borealis status`
        : `cluster ${name} has no instance`,
    )
  if (store.cluster(instance.cluster)?.dsql !== undefined)
    throw new UserError('DSQL clusters have no Performance Insights')
  if (!instance.settings.insightsRetentionDays)
    throw new UserError(
      `Performance Insights is off for ${instance.name}: turn it on with borealis cluster modify ${instance.cluster} --insights`,
    )
  return instance
}

/** @throws UserError */
export async function reportLoad(control: RegionControl, { name: given, seconds }: LoadRequest): Promise<LoadReport> {
  const { name, cluster } = findInstance(control, given)
  const { insights } = control
  // The current second may not have its sample yet.
  const to = Math.floor(Date.now() / 1000)
  const from = to - seconds
  const period = PERIODS.find((each) => seconds / each <= POINTS_MAX) ?? LONGEST_PERIOD
  const [series, { groups }, statements, history] = await Promise.all([
    insights.query(name, 'series', {
      ...{ from: floorTo(from, period), to: Math.ceil(to / period) * period, period },
      queries: [
        { metric: LOAD, statistic: 'avg' },
        { metric: SAMPLING_INTERVAL, statistic: 'max' },
      ],
    }),
    insights.query(name, 'groups', { from, to, groupBy: { fields: ['wait'], limit: Number.MAX_SAFE_INTEGER } }),
    insights.query(name, 'statements', { from, to, limit: ROWS_MAX }),
    insights.query(name, 'extent', {}),
  ])
  const [points = [], intervals = []] = series.map(([total]) => total?.points)
  const sampled = intervals.filter((each) => each !== null)
  return {
    ...{
      instance: name,
      cluster,
      role: roleOf(control.store.cluster(cluster) ?? { writer: null, settings: {} }, name),
    },
    ...{ from, to, points, statements, history },
    load: sampled.length === 0 ? null : groups.reduce((sum, { load }) => sum + load, 0),
    samplingInterval: sampled.length === 0 ? null : Math.max(...sampled),
    waits: groups.slice(0, ROWS_MAX).map(({ group, load }) => ({ wait: group.wait ?? '', load })),
    others: insights
      .currentLoads()
      .filter((each) => each.cluster === cluster && each.instance !== name)
      .map(({ instance, load }) => ({ instance, load: load.total })),
  }
}
