/** Operations that say which metrics and dimensions an instance has. */
import type * as aws from '@aws-sdk/client-pi'
import { refusalOf } from '../../calls/authorization.ts'
import { pager } from '../../calls/pages.ts'
import { DIMENSIONS } from '../requests/dimensions.ts'
import { countersOf, requireLoad } from '../requests/metrics.ts'
import { metricsAccess, type PiOperation, paging, readableInstance, refuseArgument } from '../requests/pi-call.ts'
import { STATISTICS_TYPE, statisticsOf } from '../requests/statistics.ts'

const page = pager(paging(25))

/** `db.sql.stats` has no metrics: as in Aurora, only normalised statements have statistics. */
const METRIC_TYPES = ['os', 'db', 'db.sql.stats', STATISTICS_TYPE]
const FINE_GRAINED_ACTIONS = ['DescribeDimensionKeys', 'GetDimensionKeyDetails', 'GetResourceMetrics']

/** Statistics count as enabled if some were recorded in this time. */
const RECENT_SECONDS = 120

export const getResourceMetadata: PiOperation<aws.GetResourceMetadataRequest, aws.GetResourceMetadataResponse> = async (
  input,
  call,
) => {
  const { name, resourceId } = readableInstance(call, input)
  const to = Math.ceil(call.context.nowMs / 1000)
  const query = { from: to - RECENT_SECONDS, to, groupBy: { fields: [], limit: 0 }, withTotals: true }
  const { totalsSeconds } = await call.context.plane.insights.query(name, 'groups', query)
  return {
    Identifier: resourceId,
    Features: { SQL_DIGEST_STATISTICS: { Status: totalsSeconds > 0 ? 'ENABLED' : 'DISABLED' } },
  }
}

export const listAvailableResourceMetrics: PiOperation<
  aws.ListAvailableResourceMetricsRequest,
  aws.ListAvailableResourceMetricsResponse
> = async (input, call) => {
  const { engine } = readableInstance(call, input)
  const { MetricTypes: types = [] } = input
  if (!types.every((type) => METRIC_TYPES.includes(type)))
    refuseArgument(`MetricTypes can only have ${METRIC_TYPES.join(', ')}.`)
  const counters = (await countersOf(engine)).filter(({ name }) => types.some((type) => name.startsWith(`${type}.`)))
  const statistics = [...(types.includes(STATISTICS_TYPE) ? await statisticsOf(engine) : [])].map(
    ([name, { unit }]) => ({ name, unit, description: `${unit}, for the completed executions of a statement` }),
  )
  const { items, ...next } = page([...counters, ...statistics], input)
  return {
    Metrics: items.map(({ name, description, unit }) => ({ Metric: name, Description: description, Unit: unit })),
    ...next,
  }
}

export const listAvailableResourceDimensions: PiOperation<
  aws.ListAvailableResourceDimensionsRequest,
  aws.ListAvailableResourceDimensionsResponse
> = (input, call) => {
  readableInstance(call, input)
  const { Metrics = [], AuthorizedActions = [] } = input
  for (const metric of Metrics) requireLoad(metric)
  if (!AuthorizedActions.every((action) => FINE_GRAINED_ACTIONS.includes(action)))
    refuseArgument(`AuthorizedActions can only have ${FINE_GRAINED_ACTIONS.join(', ')}.`)
  const isAllowed = (dimension: string): boolean =>
    [...new Set(AuthorizedActions)].every(
      (operation) => refusalOf(call.context, metricsAccess({ ...call, operation }, input, [dimension])) === undefined,
    )
  const Groups = [...DIMENSIONS]
    .map(([Group, all]) => ({ Group, Dimensions: all.filter(isAllowed).map((Identifier) => ({ Identifier })) }))
    .filter(({ Dimensions }) => Dimensions.length > 0)
  const { items, ...next } = page([...new Set(Metrics)], input)
  return { MetricDimensions: items.map((Metric) => ({ Metric, Groups })), ...next }
}
