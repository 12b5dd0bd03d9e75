/** Operations on log groups. */
import type * as aws from '@aws-sdk/client-cloudwatch-logs'
import { replaceTags } from '../../../records/resources/tags.ts'
import type { LogGroupRecord } from '../../../services/logs/log-store.ts'
import { requestedTagKeys } from '../../calls/authorization.ts'
import { refuse } from '../../errors/api-error.ts'
import {
  authorizeGroup,
  groupArn,
  groupName,
  groupNamed,
  type LogsCall,
  type LogsOperation,
  page,
} from '../requests/logs-call.ts'
import { parseGroupTags } from './tags.ts'

const STANDARD = 'STANDARD'
/** CloudWatch Logs accepts no others. */
const RETENTION_DAYS: readonly number[] = [
  ...[1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731],
  ...[1096, 1827, 2192, 2557, 2922, 3288, 3653],
]

export const createLogGroup: LogsOperation<aws.CreateLogGroupRequest, undefined> = (input, call) => {
  const { logGroupName: name = '', kmsKeyId, logGroupClass = STANDARD, deletionProtectionEnabled } = input
  const tags = parseGroupTags(input.tags)
  authorizeGroup(call, name, { keys: requestedTagKeys(tags) })
  if (tags.length > 0) authorizeGroup({ ...call, operation: 'TagResource' }, name, { keys: requestedTagKeys(tags) })
  if (!/^[\w./#-]{1,512}$/.test(name) || name.startsWith('aws/'))
    refuse(
      'InvalidParameterException',
      'logGroupName must have 1 to 512 letters, digits, or any of _-/.#, and must not start with aws/.',
    )
  if (kmsKeyId || deletionProtectionEnabled || logGroupClass !== STANDARD)
    refuse(
      'InvalidParameterException',
      'kmsKeyId, deletionProtectionEnabled and classes other than STANDARD are not supported in this region.',
    )
  if (call.logs.group(name) !== undefined)
    refuse('ResourceAlreadyExistsException', 'The specified log group already exists')
  replaceTags(call.context.plane.database, groupArn(call, name), tags)
  call.logs.createGroup(name, call.nowMs)
}

export const deleteLogGroup: LogsOperation<aws.DeleteLogGroupRequest, undefined> = (input, call) => {
  const group = groupNamed(call, input)
  call.logs.deleteGroup(group)
  replaceTags(call.context.plane.database, groupArn(call, group.name), [])
}

const describe = (call: LogsCall, group: LogGroupRecord): aws.LogGroup => ({
  logGroupName: group.name,
  creationTime: group.createdMs,
  retentionInDays: group.retentionDays ?? undefined,
  metricFilterCount: 0,
  arn: `${groupArn(call, group.name)}:*`,
  logGroupArn: groupArn(call, group.name),
  storedBytes: group.storedBytes,
  logGroupClass: STANDARD,
  deletionProtectionEnabled: false,
})

export const describeLogGroups: LogsOperation<aws.DescribeLogGroupsRequest, aws.DescribeLogGroupsResponse> = (
  input,
  call,
) => {
  const { logGroupNamePrefix: prefix = '', logGroupNamePattern: pattern = '', logGroupClass = STANDARD } = input
  authorizeGroup(call, '')
  if (prefix !== '' && pattern !== '')
    refuse(
      'InvalidParameterException',
      'LogGroup name prefix and LogGroup name pattern are mutually exclusive parameters.',
    )
  const wanted = input.logGroupIdentifiers?.map((each) => groupName(call, each))
  const groups = call.logs
    .groups()
    .filter(({ name }) => name.startsWith(prefix) && name.includes(pattern) && (wanted?.includes(name) ?? true))
  const { items, nextToken } = page(logGroupClass === STANDARD ? groups : [], input, ({ name }) => name)
  return { logGroups: items.map((each) => describe(call, each)), nextToken }
}

export const putRetentionPolicy: LogsOperation<aws.PutRetentionPolicyRequest, undefined> = (input, call) => {
  const { retentionInDays: days = 0 } = input
  const group = groupNamed(call, input)
  if (!RETENTION_DAYS.includes(days))
    refuse('InvalidParameterException', `retentionInDays must be one of ${RETENTION_DAYS.join(', ')}.`)
  call.logs.setRetention(group, days)
}

export const deleteRetentionPolicy: LogsOperation<aws.DeleteRetentionPolicyRequest, undefined> = (input, call) => {
  call.logs.setRetention(groupNamed(call, input), null)
}
