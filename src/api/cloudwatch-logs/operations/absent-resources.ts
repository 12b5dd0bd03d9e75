/** Lists of resource types that this region does not have. Tools ask for them in inventories. */
import { authorize } from '../../calls/authorization.ts'
import { groupNamed, type LogsOperation } from '../requests/logs-call.ts'

const emptyList =
  (list: string): LogsOperation<{ readonly logGroupName?: string }, object> =>
  (input, call) => {
    if (input.logGroupName === undefined) authorize(call.context, { action: `logs:${call.operation}`, resource: '*' })
    else groupNamed(call, input)
    return { [list]: [] }
  }

export const describeDestinations = emptyList('destinations')
export const describeExportTasks = emptyList('exportTasks')
export const describeMetricFilters = emptyList('metricFilters')
export const describeQueryDefinitions = emptyList('queryDefinitions')
export const describeResourcePolicies = emptyList('resourcePolicies')
export const describeSubscriptionFilters = emptyList('subscriptionFilters')
