/** Creates, describes, changes and deletes secrets. */
import type * as aws from '@aws-sdk/client-secrets-manager'
import { replaceTags } from '../../../records/resources/tags.ts'
import { putSecret, type SecretRecord, secretRecord, versionsOf } from '../../../services/secrets/secret-records.ts'
import { CURRENT, type SecretValue } from '../../../services/secrets/secret-service.ts'
import { authorize, requestedTagKeys } from '../../calls/authorization.ts'
import { optionalDate } from '../../calls/dates.ts'
import { refuse } from '../../errors/api-error.ts'
import { describeRecord, listed } from '../requests/secret-view.ts'
import {
  anySecret,
  authorizeAll,
  authorizeSecretKey,
  ownSecret,
  page,
  type SecretsOperation,
} from '../requests/secrets-call.ts'
import { parseSecretTags } from './tags.ts'
import { givenValue, storeVersion } from './values.ts'

const DAY_MS = 86_400_000
const WINDOW_DAYS = { min: 7, max: 30 }
const DESCRIPTION_CHARS_MAX = 2048

function parseDescription(description = ''): string {
  if (description.length > DESCRIPTION_CHARS_MAX)
    refuse('InvalidParameterException', `The description can have at most ${DESCRIPTION_CHARS_MAX} characters.`)
  return description
}

function parseName(name = ''): string {
  if (!/^[\w/+=.@-]{1,512}$/.test(name))
    refuse(
      'InvalidParameterException',
      'Invalid name. Must be a valid name containing alphanumeric characters, or any of the following: -/_+=.@!',
    )
  return name
}

export const createSecret: SecretsOperation<aws.CreateSecretRequest, aws.CreateSecretResponse> = async (
  input,
  call,
) => {
  const { secrets } = call
  const name = parseName(input.Name)
  if (input.AddReplicaRegions?.length)
    refuse('InvalidParameterException', 'AddReplicaRegions is not supported in this region.')
  const description = parseDescription(input.Description)
  const tags = parseSecretTags(input.Tags)
  const value = givenValue(input)
  const { ClientRequestToken: token } = input
  const secret = { arn: secrets.newArn(name), name, description, kmsKey: input.KmsKeyId || null }
  const keys = { 'secretsmanager:Name': name, 'secretsmanager:KmsKeyId': input.KmsKeyId, ...requestedTagKeys(tags) }
  for (const action of ['CreateSecret', ...(tags.length > 0 ? ['TagResource'] : [])])
    authorize(call.context, { action: `secretsmanager:${action}`, resource: secret.arn, keys })
  await authorizeSecretKey(call, { secret: secret.arn, key: secret.kmsKey }, 'GenerateDataKey')
  const existing = secretRecord(secrets.database, name)
  if (existing !== undefined && value !== undefined && token !== undefined && existing.deletionMs === null) {
    // The request was repeated.
    const version = versionsOf(secrets.database, existing.arn).find(({ id }) => id === token)
    if (version !== undefined && (await secrets.read(version)).equals(Buffer.from(value as string)))
      return { ARN: existing.arn, Name: name, VersionId: token }
  }
  const version = value === undefined ? undefined : await secrets.encrypt(secret, value, token)
  return secrets.transaction(() => {
    const record = secrets.create(secret)
    if (version !== undefined) secrets.add(record, version, [CURRENT])
    replaceTags(secrets.database, record.arn, tags)
    return { ARN: record.arn, Name: name, ...(version && { VersionId: version.id }) }
  })
}

export const updateSecret: SecretsOperation<aws.UpdateSecretRequest, aws.UpdateSecretResponse> = async (
  input,
  call,
) => {
  const { secrets } = call
  const secret = ownSecret(call, input.SecretId)
  const value: SecretValue | undefined = givenValue(input)
  // An empty text chooses the default key.
  const kmsKey = input.KmsKeyId === undefined ? secret.kmsKey : input.KmsKeyId || null
  await authorizeSecretKey(call, { secret: secret.arn, key: kmsKey }, 'GenerateDataKey')
  const change: Partial<SecretRecord> = {
    ...(input.Description !== undefined && { description: parseDescription(input.Description) }),
    ...(input.KmsKeyId !== undefined && { kmsKey }),
    changedMs: call.nowMs,
  }
  const { arn: ARN, name: Name } = secret
  if (value === undefined) {
    putSecret(secrets.database, { ...secrets.usable(ARN), ...change })
    return { ARN, Name }
  }
  const { id } = await storeVersion(call, secret, value, input.ClientRequestToken, [CURRENT], change)
  return { ARN, Name, VersionId: id }
}

export const describeSecret: SecretsOperation<aws.DescribeSecretRequest, aws.DescribeSecretResponse> = (
  { SecretId },
  call,
) => describeRecord(call, anySecret(call, SecretId))

export const listSecrets: SecretsOperation<aws.ListSecretsRequest, aws.ListSecretsResponse> = (input, call) => {
  authorizeAll(call)
  const { items, ...rest } = page(listed(call, input), input)
  return { ...rest, SecretList: [...items] }
}

export const deleteSecret: SecretsOperation<aws.DeleteSecretRequest, aws.DeleteSecretResponse> = (input, call) => {
  const { RecoveryWindowInDays: days, ForceDeleteWithoutRecovery: isForced = false, SecretId: id = '' } = input
  if (isForced && days !== undefined)
    refuse(
      'InvalidParameterException',
      "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.",
    )
  if (days !== undefined && (!Number.isInteger(days) || days < WINDOW_DAYS.min || days > WINDOW_DAYS.max))
    refuse(
      'InvalidParameterException',
      `RecoveryWindowInDays must be between ${WINDOW_DAYS.min} and ${WINDOW_DAYS.max} days.`,
    )
  const { secrets, nowMs } = call
  if (isForced && secretRecord(secrets.database, id) === undefined) {
    // As on AWS, such a request succeeds again.
    const resource = id.startsWith('arn:') ? id : secrets.newArn(id)
    authorize(call.context, { action: 'secretsmanager:DeleteSecret', resource })
    return { Name: id, DeletionDate: optionalDate(nowMs) }
  }
  const secret = isForced ? anySecret(call, id) : ownSecret(call, id)
  if (secret.managed !== undefined) ownSecret(call, id)
  const deletionMs = isForced ? nowMs : nowMs + (days ?? WINDOW_DAYS.max) * DAY_MS
  if (isForced) secrets.delete(secret)
  else putSecret(secrets.database, { ...secret, deletionMs })
  return { ARN: secret.arn, Name: secret.name, DeletionDate: optionalDate(deletionMs) }
}

export const restoreSecret: SecretsOperation<aws.RestoreSecretRequest, aws.RestoreSecretResponse> = (
  { SecretId },
  call,
) => {
  const secret = anySecret(call, SecretId)
  putSecret(call.secrets.database, { ...secret, deletionMs: null })
  return { ARN: secret.arn, Name: secret.name }
}
