/** Tags of secrets. */
import type { Tag as SecretTag, TagResourceRequest, UntagResourceRequest } from '@aws-sdk/client-secrets-manager'
import { removeTags, type Tag } from '../../../records/resources/tags.ts'
import { addTags, checkTags, fromTagList, type TagProblem } from '../../calls/tag-rules.ts'
import { refuse } from '../../errors/api-error.ts'
import { type SecretsOperation, secretNamed } from '../requests/secrets-call.ts'

const refuseTags = ({ message }: TagProblem): never => refuse('InvalidParameterException', message)

export const parseSecretTags = (tags: readonly SecretTag[] = []): Tag[] => checkTags(fromTagList(tags), refuseTags)

export const tagResource: SecretsOperation<TagResourceRequest, undefined> = (input, call) => {
  const tags = parseSecretTags(input.Tags)
  const { secrets } = call
  const { arn } = secretNamed(call, input.SecretId)
  secrets.transaction(() => addTags(secrets.database, arn, tags, refuseTags))
}

export const untagResource: SecretsOperation<UntagResourceRequest, undefined> = (input, call) => {
  removeTags(call.secrets.database, secretNamed(call, input.SecretId).arn, input.TagKeys ?? [])
}
