/** Operations on log streams. */
import type * as aws from '@aws-sdk/client-cloudwatch-logs'
import { timesOf } from '../../../services/logs/log-reading.ts'
import type { LogGroupRecord, LogStreamRecord } from '../../../services/logs/log-store.ts'
import { refuse } from '../../errors/api-error.ts'
import { groupArn, groupNamed, type LogsCall, type LogsOperation, page } from '../requests/logs-call.ts'

export const streamNamed = ({ logs }: LogsCall, group: LogGroupRecord, name: string | undefined): LogStreamRecord =>
  logs.streams(group).find((each) => each.name === name) ??
  refuse('ResourceNotFoundException', 'The specified log stream does not exist.')

export const describeLogStreams: LogsOperation<aws.DescribeLogStreamsRequest, aws.DescribeLogStreamsResponse> = (
  input,
  call,
) => {
  const { logStreamNamePrefix: prefix = '', orderBy = 'LogStreamName', descending = false } = input
  const group = groupNamed(call, input)
  if (prefix !== '' && orderBy === 'LastEventTime')
    refuse('InvalidParameterException', 'Cannot order by LastEventTime with a logStreamNamePrefix.')
  const streams = call.logs
    .streams(group)
    .filter(({ name }) => name.startsWith(prefix))
    .map((stream) => ({ stream, times: timesOf(call.logs, stream) }))
  if (orderBy === 'LastEventTime') streams.sort((a, b) => (a.times?.[1] ?? 0) - (b.times?.[1] ?? 0))
  const { items, nextToken } = page(descending ? streams.reverse() : streams, input)
  return {
    logStreams: items.map(({ stream: { name, createdMs, ingestedMs }, times }) => ({
      logStreamName: name,
      creationTime: createdMs,
      firstEventTimestamp: times?.[0],
      lastEventTimestamp: times?.[1],
      lastIngestionTime: ingestedMs ?? undefined,
      arn: `${groupArn(call, group.name)}:log-stream:${name}`,
      // AWS returns 0 since 2019.
      storedBytes: 0,
    })),
    nextToken,
  }
}

export const deleteLogStream: LogsOperation<aws.DeleteLogStreamRequest, undefined> = (input, call) => {
  const { logStreamName: name = '' } = input
  const group = groupNamed(call, input, name)
  call.logs.deleteStream(group, streamNamed(call, group, name))
}
