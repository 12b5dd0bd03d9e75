/** Operations that read the history of an instance. */
import type * as aws from '@aws-sdk/client-pi'
import { LOAD } from '../../../insights/history/load-block.ts'
import type { SeriesQuery } from '../../../insights/queries/query-types.ts'
import { pager } from '../../calls/pages.ts'
import { fullName, LIMIT_MAX, parseFilter, parseGroup, showDimensions } from '../requests/dimensions.ts'
import { countersOf, parseMetric, requireLoad } from '../requests/metrics.ts'
import {
  type PiOperation,
  paging,
  quoted,
  readableInstance,
  refuseArgument,
  withHistoryAccess,
} from '../requests/pi-call.ts'
import { parseStatistics, showStatistics } from '../requests/statistics.ts'
import { dateOf, seriesRange, showRange, totalsRange } from '../requests/time-range.ts'

/** AWS's limit. */
const QUERIES_MAX = 15
/** The control plane does nothing else while it encodes a response. One query with 10 groups and all points fits. */
const RESPONSE_POINTS_MAX = 60_000

const pageOfKeys = pager(paging(LIMIT_MAX))
const pageOfQueries = pager(paging(LIMIT_MAX))

export const getResourceMetrics: PiOperation<aws.GetResourceMetricsRequest, aws.GetResourceMetricsResponse> = async (
  input,
  call,
) => {
  const { MetricQueries = [], PeriodAlignment = 'END_TIME' } = input
  if (MetricQueries.length < 1 || MetricQueries.length > QUERIES_MAX)
    refuseArgument(`MetricQueries must have 1 to ${QUERIES_MAX} items.`)
  if (PeriodAlignment !== 'END_TIME' && PeriodAlignment !== 'START_TIME')
    refuseArgument('PeriodAlignment must be END_TIME or START_TIME.')
  const { items, ...next } = pageOfQueries(MetricQueries, input)
  const choices = items.map(({ GroupBy }) => GroupBy && parseGroup(GroupBy))
  const { name, engine } = await withHistoryAccess(
    call,
    readableInstance(call, input, [
      ...choices.flatMap((choice) => choice?.dimensions ?? []),
      ...items.flatMap(({ Filter = {} }) => Object.keys(Filter)),
    ]),
  )
  const range = seriesRange(input, call.context.nowMs)
  const counters = await countersOf(engine)
  const queries = items.map(({ Metric, Filter }, i): SeriesQuery => {
    const [query, filter, groupBy] = [parseMetric(Metric, counters), parseFilter(Filter), choices[i]?.grouping]
    if (groupBy === undefined && filter.length === 0) return query
    if (query.metric !== LOAD || query.statistic === 'min' || query.statistic === 'max')
      refuseArgument(`${quoted(Metric)} has no dimensions. Use db.load.avg with GroupBy and Filter.`)
    return { ...query, filter, ...(groupBy && { groupBy }) }
  })
  const seriesMax = queries.reduce((sum, { groupBy }) => sum + 1 + (groupBy?.limit ?? 0), 0)
  if ((seriesMax * (range.to - range.from)) / range.period > RESPONSE_POINTS_MAX)
    refuseArgument(
      `A response has at most ${RESPONSE_POINTS_MAX} points. Choose a lower Limit, fewer queries or a longer PeriodInSeconds.`,
    )
  const answers = await call.context.plane.insights.query(name, 'series', { ...range, queries })
  const first = range.from + (PeriodAlignment === 'END_TIME' ? range.period : 0)
  const MetricList = answers.flatMap((series, i) =>
    series.map(({ group, points }) => {
      const choice = choices[i]
      return {
        Key: { Metric: items[i]?.Metric, Dimensions: group && choice && showDimensions(choice, group) },
        DataPoints: points.map(
          (value, index): aws.DataPoint => ({
            Timestamp: dateOf(first + index * range.period),
            Value: value ?? undefined,
          }),
        ),
      }
    }),
  )
  return { ...showRange(range), Identifier: input.Identifier, MetricList, ...next }
}

export const describeDimensionKeys: PiOperation<
  aws.DescribeDimensionKeysRequest,
  aws.DescribeDimensionKeysResponse
> = async (input, call) => {
  const choice = parseGroup(input.GroupBy ?? refuseArgument('GroupBy is required.'))
  const partition = input.PartitionBy && parseGroup(input.PartitionBy)
  const dimensions = [...choice.dimensions, ...(partition?.dimensions ?? []), ...Object.keys(input.Filter ?? {})]
  const { name, engine } = await withHistoryAccess(call, readableInstance(call, input, dimensions))
  requireLoad(input.Metric)
  const statistics = await parseStatistics(input.AdditionalMetrics ?? [], input.GroupBy?.Group, engine)
  const { from, to } = totalsRange(input)
  const { groups, partitions, totalsSeconds } = await call.context.plane.insights.query(name, 'groups', {
    ...{ from, to, groupBy: choice.grouping, filter: parseFilter(input.Filter), withTotals: statistics.length > 0 },
    ...(partition && { partitionBy: partition.grouping }),
  })
  const { items, ...next } = pageOfKeys(groups, input)
  return {
    ...showRange({ from, to }),
    PartitionKeys: partition && partitions.map((each) => ({ Dimensions: showDimensions(partition, each) })),
    Keys: items.map(({ group, load, parts, totals }) => ({
      Dimensions: showDimensions(choice, group),
      Total: load,
      AdditionalMetrics: showStatistics(statistics, totals, totalsSeconds),
      Partitions: partition && [...parts],
    })),
    ...next,
  }
}

const STATEMENT = 'db.sql.statement'
/** Not in AWS. It is only returned when it is requested, as the engine has to find it. */
const PLAN = 'db.sql.plan'

export const getDimensionKeyDetails: PiOperation<
  aws.GetDimensionKeyDetailsRequest,
  aws.GetDimensionKeyDetailsResponse
> = async (input, call) => {
  const { Group, GroupIdentifier: id = '', RequestedDimensions } = input
  if (Group !== 'db.sql') refuseArgument('Group must be db.sql.')
  const wanted = new Set(
    RequestedDimensions?.length ? RequestedDimensions.map((each) => fullName(Group, each)) : [STATEMENT],
  )
  if (!wanted.isSubsetOf(new Set([STATEMENT, PLAN])))
    refuseArgument(`RequestedDimensions can only have ${STATEMENT} and ${PLAN}.`)
  // A plan shows most of its statement.
  const { name } = await withHistoryAccess(call, readableInstance(call, input, [STATEMENT, ...wanted]))
  const { insights } = call.context.plane
  const detail = async (Dimension: string): Promise<aws.DimensionKeyDetail> => {
    if (Dimension === STATEMENT) {
      const found = await insights.query(name, 'statement', { id })
      return { Dimension, Value: found?.text, Status: found === null ? 'UNAVAILABLE' : 'AVAILABLE' }
    }
    const answer = await insights.plan(name, id)
    return 'plan' in answer
      ? { Dimension, Value: answer.plan, Status: 'AVAILABLE' }
      : { Dimension, Value: answer.problem, Status: 'UNAVAILABLE' }
  }
  return { Dimensions: await Promise.all([...wanted].map(detail)) }
}
