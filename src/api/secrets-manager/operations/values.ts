/** Reads and writes the values of secrets. */
import type * as aws from '@aws-sdk/client-secrets-manager'
import { SecretError } from '../../../services/secrets/secret-error.ts'
import { putSecret, type SecretRecord, type Stage, versionsOf } from '../../../services/secrets/secret-records.ts'
import { CURRENT, type SecretValue } from '../../../services/secrets/secret-service.ts'
import { optionalDate } from '../../calls/dates.ts'
import { ApiError, refuse } from '../../errors/api-error.ts'
import { listed } from '../requests/secret-view.ts'
import {
  authorizeAll,
  authorizeSecretKey,
  ownSecret,
  page,
  type SecretsCall,
  type SecretsOperation,
  secretNamed,
} from '../requests/secrets-call.ts'

const DAY_MS = 86_400_000
const BATCH_MAX = 20
const STAGES_MAX = 20

interface GivenValue {
  readonly SecretString?: string | undefined
  readonly SecretBinary?: Uint8Array | undefined
}

export function givenValue({ SecretString: text, SecretBinary: bytes }: GivenValue): SecretValue | undefined {
  if (text !== undefined && bytes !== undefined)
    refuse(
      'InvalidParameterException',
      "You can't specify both a binary secret value and a string secret value in the same secret.",
    )
  return text ?? bytes
}

/**
 * @param token the id of the version; a request with an existing one was repeated, and must have the same value
 * @param change of the secret, stored together with the version
 */
export async function storeVersion(
  { secrets }: SecretsCall,
  secret: SecretRecord,
  value: SecretValue,
  token: string | undefined,
  stages: readonly Stage[],
  change: Partial<SecretRecord> = {},
): Promise<{ readonly id: string; readonly stages: readonly Stage[] }> {
  if (token !== undefined && !/^[\w-]{32,64}$/.test(token))
    refuse('InvalidParameterException', 'ClientRequestToken must have 32 to 64 characters.')
  const existing = versionsOf(secrets.database, secret.arn).find(({ id }) => id === token)
  if (existing !== undefined) {
    if (!(await secrets.read(existing)).equals(Buffer.from(value as string)))
      refuse(
        'ResourceExistsException',
        `You can't modify the version ${token}, which already exists. Use another token.`,
      )
    return existing
  }
  const version = await secrets.encrypt({ ...secret, ...change }, value, token)
  return secrets.transaction(() => {
    // It may have been changed meanwhile.
    const now = secrets.usable(secret.arn)
    const isFirst = versionsOf(secrets.database, now.arn).length === 0
    const labels = isFirst ? [...stages, CURRENT] : stages
    return secrets.add(putSecret(secrets.database, { ...now, ...change }), version, labels)
  })
}

export const getSecretValue: SecretsOperation<aws.GetSecretValueRequest, aws.GetSecretValueResponse> = async (
  input,
  call,
) => {
  const { VersionId: id, VersionStage: stage } = input
  const { secrets, passwords, nowMs } = call
  const keys = { 'secretsmanager:VersionId': id, 'secretsmanager:VersionStage': stage ?? CURRENT }
  await passwords.settled(secretNamed(call, input.SecretId, keys).arn)
  const secret = secretNamed(call, input.SecretId, keys)
  const wanted = { ...(id !== undefined && { id }), ...(stage !== undefined && { stage }) }
  const version = secrets.version(secret, id === undefined && stage === undefined ? { stage: CURRENT } : wanted)
  await authorizeSecretKey(call, version, 'Decrypt')
  const value = await secrets.read(version)
  // AWS records the day.
  const accessedMs = nowMs - (nowMs % DAY_MS)
  if (secret.accessedMs !== accessedMs) putSecret(secrets.database, { ...secrets.usable(secret.arn), accessedMs })
  return {
    ARN: secret.arn,
    Name: secret.name,
    VersionId: version.id,
    ...(version.type === 'text' ? { SecretString: value.toString() } : { SecretBinary: value }),
    VersionStages: [...version.stages],
    CreatedDate: optionalDate(version.createdMs),
  }
}

export const batchGetSecretValue: SecretsOperation<
  aws.BatchGetSecretValueRequest,
  aws.BatchGetSecretValueResponse
> = async (input, call) => {
  authorizeAll(call)
  const { SecretIdList: ids, Filters: filters } = input
  if ((ids === undefined) === (filters === undefined))
    refuse('InvalidParameterException', 'Either SecretIdList or Filters must be specified.')
  if (ids !== undefined && ids.length > BATCH_MAX)
    refuse('InvalidParameterException', `SecretIdList can have at most ${BATCH_MAX} secrets.`)
  const wanted = ids ?? listed(call, { Filters: filters }).map(({ ARN = '' }) => ARN)
  const { items, ...rest } = page(wanted, { ...input, MaxResults: input.MaxResults ?? BATCH_MAX })
  const values: aws.GetSecretValueResponse[] = []
  const errors: aws.APIErrorType[] = []
  for (const SecretId of items) {
    try {
      values.push(await getSecretValue({ SecretId }, { ...call, operation: 'GetSecretValue' }))
    } catch (error) {
      if (!(error instanceof SecretError) && !(error instanceof ApiError)) throw error
      errors.push({ SecretId, ErrorCode: error.code, Message: error.message })
    }
  }
  return { ...rest, SecretValues: values, Errors: errors }
}

export const putSecretValue: SecretsOperation<aws.PutSecretValueRequest, aws.PutSecretValueResponse> = async (
  input,
  call,
) => {
  const secret = ownSecret(call, input.SecretId)
  const value = givenValue(input)
  if (value === undefined)
    return refuse('InvalidParameterException', 'You must provide either SecretString or SecretBinary.')
  await authorizeSecretKey(call, { secret: secret.arn, key: secret.kmsKey }, 'GenerateDataKey')
  const { VersionStages: stages = [CURRENT] } = input
  if (stages.length === 0 || stages.length > STAGES_MAX || stages.some((each) => each === '' || each.length > 256))
    refuse('InvalidParameterException', `VersionStages must have 1 to ${STAGES_MAX} labels of at most 256 characters.`)
  const version = await storeVersion(call, secret, value, input.ClientRequestToken, stages)
  return { ARN: secret.arn, Name: secret.name, VersionId: version.id, VersionStages: [...version.stages] }
}

export const listSecretVersionIds: SecretsOperation<
  aws.ListSecretVersionIdsRequest,
  aws.ListSecretVersionIdsResponse
> = (input, call) => {
  const secret = secretNamed(call, input.SecretId)
  const all = versionsOf(call.secrets.database, secret.arn).filter(
    ({ stages }) => stages.length > 0 || input.IncludeDeprecated,
  )
  const { items, ...rest } = page(all, input)
  return {
    ...rest,
    ARN: secret.arn,
    Name: secret.name,
    Versions: items.map(({ id, stages, createdMs, key }) => ({
      VersionId: id,
      VersionStages: [...stages],
      CreatedDate: optionalDate(createdMs),
      KmsKeyIds: [key],
    })),
  }
}

export const updateSecretVersionStage: SecretsOperation<
  aws.UpdateSecretVersionStageRequest,
  aws.UpdateSecretVersionStageResponse
> = (input, call) => {
  const { VersionStage: stage = '', RemoveFromVersionId: from, MoveToVersionId: to } = input
  const { secrets } = call
  const secret = ownSecret(call, input.SecretId)
  const holder = versionsOf(secrets.database, secret.arn).find(({ stages }) => stages.includes(stage))
  if (to !== undefined) secrets.version(secret, { id: to })
  if (holder !== undefined && holder.id !== from && holder.id !== to)
    refuse(
      'InvalidParameterException',
      `The parameter RemoveFromVersionId must be ${holder.id}, which has the staging label ${stage}.`,
    )
  if (to === undefined && stage === CURRENT)
    refuse(
      'InvalidParameterException',
      `You can only move staging label ${CURRENT} to a different secret version. It can't be completely removed.`,
    )
  secrets.transaction(() => secrets.moveStage(secret, stage, to ?? null))
  return { ARN: secret.arn, Name: secret.name }
}
