/** Tags of secrets. */
import type { Tag as SecretTag, TagResourceRequest, UntagResourceRequest } from '@aws-sdk/client-secrets-manager'
import { removeTags, type Tag } from '../../../records/resources/tags.ts'
import { addTags, type TagProblem, tagProblem } from '../../calls/tag-rules.ts'
import { refuse } from '../../errors/api-error.ts'
import { type SecretsOperation, secretNamed } from '../requests/secrets-call.ts'

const refuseTags = ({ message }: TagProblem): never => refuse('InvalidParameterException', message)

export function parseSecretTags(tags: readonly SecretTag[] = []): Tag[] {
  const parsed = tags.map(({ Key: key = '', Value: value = '' }) => ({ key, value }))
  const problem = tagProblem(parsed)
  return problem === undefined ? parsed : refuseTags(problem)
}

export const tagResource: SecretsOperation<TagResourceRequest, undefined> = (input, call) => {
  const tags = parseSecretTags(input.Tags)
  const { secrets } = call
  const { arn } = secretNamed(call, input.SecretId)
  secrets.transaction(() => addTags(secrets.database, arn, tags, refuseTags))
  return undefined
}

export const untagResource: SecretsOperation<UntagResourceRequest, undefined> = (input, call) => {
  removeTags(call.secrets.database, secretNamed(call, input.SecretId).arn, input.TagKeys ?? [])
  return undefined
}
