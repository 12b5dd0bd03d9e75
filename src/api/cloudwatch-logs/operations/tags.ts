/** Tags of log groups, also with the operations that AWS has replaced by others. */
import type * as aws from '@aws-sdk/client-cloudwatch-logs'
import { removeTags, type Tag, tagsOf } from '../../../records/resources/tags.ts'
import { authorize, requestedTagKeys } from '../../calls/authorization.ts'
import { addTags, checkTags, fromTagMap, type TagProblem, toTagMap } from '../../calls/tag-rules.ts'
import { refuse } from '../../errors/api-error.ts'
import { groupArn, groupName, type LogsCall, type LogsOperation } from '../requests/logs-call.ts'

const refuseTags = ({ what, message }: TagProblem): never =>
  refuse(what === 'too many' ? 'TooManyTagsException' : 'InvalidParameterException', message)

export const parseGroupTags = (tags: Readonly<Record<string, string>> = {}): Tag[] =>
  checkTags(fromTagMap(tags), refuseTags)

/** @returns the ARN of a group whose tags the caller may use. Other requests have the ARN of a stream. */
function taggedGroup(call: LogsCall, identifier: string | undefined, tags?: readonly Tag[]): string {
  const name = groupName(call, identifier)
  const resource = groupArn(call, name)
  authorize(call.context, { action: `logs:${call.operation}`, resource, keys: requestedTagKeys(tags) })
  if (call.logs.group(name) === undefined)
    refuse('ResourceNotFoundException', 'The specified log group does not exist.')
  return resource
}

function add(
  call: LogsCall,
  group: string | undefined,
  given: Readonly<Record<string, string>> | undefined,
): undefined {
  const tags = parseGroupTags(given)
  const arn = taggedGroup(call, group, tags)
  const { plane } = call.context
  plane.transaction(() => addTags(plane.database, arn, tags, refuseTags))
}

function remove(call: LogsCall, group: string | undefined, keys: readonly string[] = []): undefined {
  removeTags(call.context.plane.database, taggedGroup(call, group), keys)
}

const list = (call: LogsCall, group: string | undefined): aws.ListTagsForResourceResponse => {
  const tags = tagsOf(call.context.plane.database, taggedGroup(call, group))
  return { tags: toTagMap(tags) }
}

export const tagResource: LogsOperation<aws.TagResourceRequest, undefined> = (input, call) =>
  add(call, input.resourceArn, input.tags)
export const untagResource: LogsOperation<aws.UntagResourceRequest, undefined> = (input, call) =>
  remove(call, input.resourceArn, input.tagKeys)
export const listTagsForResource: LogsOperation<aws.ListTagsForResourceRequest, aws.ListTagsForResourceResponse> = (
  input,
  call,
) => list(call, input.resourceArn)

export const tagLogGroup: LogsOperation<aws.TagLogGroupRequest, undefined> = (input, call) =>
  add(call, input.logGroupName, input.tags)
export const untagLogGroup: LogsOperation<aws.UntagLogGroupRequest, undefined> = (input, call) =>
  remove(call, input.logGroupName, input.tags)
export const listTagsLogGroup: LogsOperation<aws.ListTagsLogGroupRequest, aws.ListTagsForResourceResponse> = (
  input,
  call,
) => list(call, input.logGroupName)
