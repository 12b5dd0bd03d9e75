/** Analysis reports, and their tags. */
import { randomBytes } from 'node:crypto'
import type * as Pi from '@aws-sdk/client-pi'
import { removeTags, type Tag, tagsOf } from '../../../records/resources/tags.ts'
import {
  type AnalysisRecord,
  analysisRecords,
  deleteAnalysis,
  putAnalysis,
} from '../../../services/insights/analysis-records.ts'
import { authorize, type ConditionKeys, requestedTagKeys } from '../../calls/authorization.ts'
import { pager } from '../../calls/pages.ts'
import { addTags, checkTags, fromTagList, type TagProblem, toTagList } from '../../calls/tag-rules.ts'
import { findInsights, REPORTED_DIMENSIONS } from '../requests/findings.ts'
import {
  instanceTagKeys,
  type PiCall,
  type PiOperation,
  paging,
  piArn,
  quoted,
  type ResourceInput,
  refuseArgument,
  sampledInstance,
  withHistoryAccess,
} from '../requests/pi-call.ts'
import { dateOf, totalsRange } from '../requests/time-range.ts'

/** AWS's limits. */
const RANGE_SECONDS = { least: 300, most: 6 * 86_400 }
/** Each request reads all reports of its account. */
const REPORTS_MAX = 1000

const page = pager(paging(25))

const refuseTags = ({ message }: TagProblem): never => refuseArgument(message)

const parseTags = (given: readonly Pi.Tag[] = []): Tag[] => checkTags(fromTagList(given), refuseTags)

const showTags = ({ context }: PiCall, arn: string): Pi.Tag[] => toTagList(tagsOf(context.plane.database, arn))

const reportArn = (call: PiCall, { Identifier }: ResourceInput, id = '*'): string =>
  piArn(call, `perf-reports/rds/${Identifier}/${id}`)

function authorizeReport(call: PiCall, resource: string, keys: ConditionKeys = {}): void {
  authorize(call.context, { action: `pi:${call.operation}`, resource, keys })
}

/** Finds a report that the caller may use. */
function reportAt(call: PiCall, arn = '', keys?: ConditionKeys): AnalysisRecord {
  authorizeReport(call, arn, keys)
  const found = analysisRecords(call.context.plane.database).find((each) => each.arn === arn)
  return found ?? refuseArgument(`There is no analysis report ${quoted(arn.split('/').at(-1))}.`)
}

type ReportInput = ResourceInput & { readonly AnalysisReportId: string | undefined }

async function analyze(call: PiCall, input: ReportInput) {
  const arn = reportArn(call, input, input.AnalysisReportId)
  const record = reportAt(call, arn, { ...instanceTagKeys(call, input), 'pi:Dimensions': REPORTED_DIMENSIONS })
  const { name } = await withHistoryAccess(call, sampledInstance(call, input))
  return { record, insights: await findInsights(call.context.plane.insights, name, record) }
}

const summaryOf = ({ id, createdMs, from, to }: AnalysisRecord) => ({
  ...{ AnalysisReportId: id, Status: 'SUCCEEDED' as const },
  ...{ CreateTime: new Date(createdMs), StartTime: dateOf(from), EndTime: dateOf(to) },
})

export const createPerformanceAnalysisReport: PiOperation<
  Pi.CreatePerformanceAnalysisReportRequest,
  Pi.CreatePerformanceAnalysisReportResponse
> = (input, call) => {
  const { plane, nowMs } = call.context
  const tags = parseTags(input.Tags)
  authorizeReport(call, reportArn(call, input), requestedTagKeys(input.Tags && tags))
  const { resourceId } = sampledInstance(call, input)
  const { from, to } = totalsRange({ ...input, EndTime: input.EndTime ?? new Date(nowMs) })
  if (to - from < RANGE_SECONDS.least || to - from > RANGE_SECONDS.most || from > nowMs / 1000)
    refuseArgument('The range of a report must begin in the past, and be between 5 minutes and 6 days long.')
  if (analysisRecords(plane.database).length >= REPORTS_MAX)
    refuseArgument(`An account can have ${REPORTS_MAX} analysis reports. Delete some first.`)
  const id = `report-${randomBytes(9).toString('hex').slice(1)}`
  const record = { id, arn: reportArn(call, input, id), instance: resourceId, createdMs: nowMs, from, to }
  plane.transaction(() => {
    putAnalysis(plane.database, record)
    addTags(plane.database, record.arn, tags, refuseTags)
  })
  return { AnalysisReportId: id }
}

export const getPerformanceAnalysisReport: PiOperation<
  Pi.GetPerformanceAnalysisReportRequest,
  Pi.GetPerformanceAnalysisReportResponse
> = async (input, call) => {
  const { record, insights } = await analyze(call, input)
  return {
    AnalysisReport: { ...summaryOf(record), Identifier: record.instance, ServiceType: 'RDS', Insights: insights },
  }
}

export const listPerformanceAnalysisReportRecommendations: PiOperation<
  Pi.ListPerformanceAnalysisReportRecommendationsRequest,
  Pi.ListPerformanceAnalysisReportRecommendationsResponse
> = async (input, call) => {
  const { RecommendationIds: wanted = [] } = input
  const all = (await analyze(call, input)).insights
    .flatMap(({ SupportingInsights = [] }) => SupportingInsights.flatMap(({ Recommendations = [] }) => Recommendations))
    .filter(({ RecommendationId = '' }) => wanted.length === 0 || wanted.includes(RecommendationId))
  const { items, ...next } = page(all, input)
  return { Recommendations: items, ...next }
}

export const listPerformanceAnalysisReports: PiOperation<
  Pi.ListPerformanceAnalysisReportsRequest,
  Pi.ListPerformanceAnalysisReportsResponse
> = (input, call) => {
  authorizeReport(call, reportArn(call, input))
  const { resourceId } = sampledInstance(call, input)
  const own = analysisRecords(call.context.plane.database).filter(({ instance }) => instance === resourceId)
  const { items, ...next } = page(own, input, ({ createdMs, id }) => `${createdMs} ${id}`)
  return {
    AnalysisReports: items.map((each) => ({
      ...summaryOf(each),
      Tags: input.ListTags ? showTags(call, each.arn) : undefined,
    })),
    ...next,
  }
}

export const deletePerformanceAnalysisReport: PiOperation<Pi.DeletePerformanceAnalysisReportRequest, object> = (
  input,
  call,
) => {
  const { plane } = call.context
  const record = reportAt(call, reportArn(call, input, input.AnalysisReportId))
  plane.transaction(() => deleteAnalysis(plane.database, record))
  return {}
}

export const tagResource: PiOperation<Pi.TagResourceRequest, object> = (input, call) => {
  const { plane } = call.context
  const tags = parseTags(input.Tags)
  const { arn } = reportAt(call, input.ResourceARN, requestedTagKeys(tags))
  plane.transaction(() => addTags(plane.database, arn, tags, refuseTags))
  return {}
}

export const untagResource: PiOperation<Pi.UntagResourceRequest, object> = ({ ResourceARN, TagKeys = [] }, call) => {
  const { plane } = call.context
  const { arn } = reportAt(call, ResourceARN, { 'aws:TagKeys': TagKeys })
  plane.transaction(() => removeTags(plane.database, arn, TagKeys))
  return {}
}

export const listTagsForResource: PiOperation<Pi.ListTagsForResourceRequest, Pi.ListTagsForResourceResponse> = (
  input,
  call,
) => ({ Tags: showTags(call, reportAt(call, input.ResourceARN).arn) })
