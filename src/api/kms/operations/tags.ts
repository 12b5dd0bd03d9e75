/** Tags of keys. */
import type * as aws from '@aws-sdk/client-kms'
import { removeTags, type Tag, tagsOf } from '../../../records/resources/tags.ts'
import { addTags, checkTags, type TagProblem } from '../../calls/tag-rules.ts'
import { refuse } from '../../errors/api-error.ts'
import { changeableKey, type KmsOperation, keyNamed, page } from '../requests/kms-call.ts'

const refuseTags = ({ what, message }: TagProblem): never =>
  refuse(what === 'too many' ? 'LimitExceededException' : 'TagException', message)

export function parseKeyTags(tags: readonly aws.Tag[] = []): Tag[] {
  const parsed = tags.map(({ TagKey: key = '', TagValue: value = '' }) => ({ key, value }))
  return checkTags(parsed, refuseTags)
}

export const tagResource: KmsOperation<aws.TagResourceRequest, undefined> = async (input, call) => {
  const tags = parseKeyTags(input.Tags)
  const { keys } = call
  const arn = keys.keyArn(await changeableKey(call, input.KeyId))
  keys.transaction(() => addTags(keys.database, arn, tags, refuseTags))
}

export const untagResource: KmsOperation<aws.UntagResourceRequest, undefined> = async (input, call) => {
  removeTags(call.keys.database, call.keys.keyArn(await changeableKey(call, input.KeyId)), input.TagKeys ?? [])
}

export const listResourceTags: KmsOperation<aws.ListResourceTagsRequest, aws.ListResourceTagsResponse> = async (
  input,
  call,
) => {
  const tags = tagsOf(call.keys.database, call.keys.keyArn(await keyNamed(call, input.KeyId)))
  const { items, ...rest } = page(tags, input, ({ key }) => key)
  return { ...rest, Tags: items.map(({ key, value }) => ({ TagKey: key, TagValue: value })) }
}
