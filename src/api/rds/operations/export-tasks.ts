/** Operations on exports to Parquet. */
import type * as aws from '@aws-sdk/client-rds'
import type { ExportTask, NewExport } from '../../../jobs/exports/export-task.ts'
import { parseArn } from '../../../records/names/arn.ts'
import { optionalDate } from '../../calls/dates.ts'
import { invalidValue } from '../../errors/api-error.ts'
import { fault } from '../requests/fault.ts'
import { parseIdentifier } from '../requests/identifiers.ts'
import { arn, type Call, type Operation } from '../requests/operation.ts'
import { applyFilters, paginate } from '../requests/pagination.ts'
import { snapshotNamed } from './cluster-snapshots.ts'
import { clusterNamed } from './clusters.ts'

const GIB = 1 << 30
/** The maximum length of an identifier. */
const CHARS_MAX = 60

const describeTask = (task: ExportTask): aws.ExportTask => ({
  ExportTaskIdentifier: task.name,
  SourceArn: task.source.arn,
  SourceType: task.source.type === 'cluster' ? 'CLUSTER' : 'SNAPSHOT',
  ExportOnly: [...task.only],
  SnapshotTime: new Date(task.snapshotMs),
  TaskStartTime: optionalDate(task.startedMs),
  TaskEndTime: optionalDate(task.endedMs),
  S3Bucket: task.bucket,
  S3Prefix: task.prefix,
  IamRoleArn: task.iamRoleArn,
  KmsKeyId: task.kmsKeyId,
  Status: task.status,
  PercentProgress: task.percent,
  TotalExtractedDataInGB: Math.floor(task.bytes / GIB),
  FailureCause: task.failure ?? undefined,
  WarningMessage: task.warning ?? undefined,
})

/** @throws ApiError when it is no ARN of a snapshot or a cluster, or does not exist */
function parseSource(call: Call, given = ''): NewExport['source'] {
  const parsed = parseArn(call.plane, given)
  if (parsed?.type === 'cluster-snapshot') {
    const { name } = snapshotNamed(call, parsed.name)
    return { type: 'snapshot', name, arn: arn(call, 'cluster-snapshot', name) }
  }
  if (parsed?.type === 'cluster') {
    const { name } = clusterNamed(call, parsed.name)
    return { type: 'cluster', name, arn: arn(call, 'cluster', name) }
  }
  throw invalidValue(`The parameter SourceArn must be the ARN of a DB cluster or a DB cluster snapshot: ${given}`)
}

export const startExportTask: Operation<aws.StartExportTaskMessage, aws.ExportTask> = async (input, call) => {
  const name = parseIdentifier('ExportTaskIdentifier', input.ExportTaskIdentifier ?? '', CHARS_MAX)
  const source = parseSource(call, input.SourceArn)
  const { S3BucketName: bucket = '', S3Prefix: prefix = '', ExportOnly: only = [] } = input
  if (bucket === '') throw invalidValue('The parameter S3BucketName must be provided and must not be blank.')
  if (only.includes('')) throw fault('InvalidExportOnlyFault', 'ExportOnly must not contain an empty name.')
  const shown = { iamRoleArn: input.IamRoleArn ?? '', kmsKeyId: input.KmsKeyId ?? '' }
  return describeTask(await call.plane.exports.start({ name, source, only, bucket, prefix, ...shown }))
}

export const describeExportTasks: Operation<aws.DescribeExportTasksMessage, aws.ExportTasksMessage> = (input, call) => {
  const { ExportTaskIdentifier: named, SourceArn: source, SourceType: type } = input
  const tasks = call.plane.exports
    .all()
    .filter(
      (each) =>
        (named === undefined || each.name === named.toLowerCase()) &&
        (source === undefined || each.source.arn === source) &&
        (type === undefined || each.source.type === type.toLowerCase()),
    )
  if (named !== undefined && tasks.length === 0)
    throw fault('ExportTaskNotFoundFault', `ExportTask ${named} not found.`)
  const left = applyFilters(tasks, input, {
    'export-task-identifier': ({ name }) => name,
    's3-bucket': ({ bucket }) => bucket,
    'source-arn': (each) => each.source.arn,
    status: ({ status }) => [status, status.toLowerCase()],
  })
  const { items, marker } = paginate(left, input, ({ name }) => name)
  return { Marker: marker, ExportTasks: items.map(describeTask) }
}

export const cancelExportTask: Operation<aws.CancelExportTaskMessage, aws.ExportTask> = (input, call) =>
  describeTask(call.plane.exports.cancel((input.ExportTaskIdentifier ?? '').toLowerCase()))
