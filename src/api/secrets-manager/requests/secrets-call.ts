/** The type of Secrets Manager's operations, and functions that many of them use. */

import { tagsOf } from '../../../records/resources/tags.ts'
import type { ManagedPasswords } from '../../../services/secrets/managed-passwords.ts'
import type { SecretRecord } from '../../../services/secrets/secret-records.ts'
import type { SecretService } from '../../../services/secrets/secret-service.ts'
import { type AccessContext, authorize, type ConditionKeys, taggedKeys } from '../../calls/authorization.ts'
import { pager } from '../../calls/pages.ts'
import type { RequestContext } from '../../calls/service.ts'
import { refuse } from '../../errors/api-error.ts'
import { authorizeServiceKey } from '../../kms/requests/key-access.ts'

export interface SecretsCall {
  readonly secrets: SecretService
  readonly passwords: ManagedPasswords
  readonly nowMs: number
  /** `GetSecretValue` */
  readonly operation: string
  readonly context: RequestContext
}

/** The part of a call on which access to a secret depends. */
type SecretAccess = Pick<SecretsCall, 'secrets' | 'operation'> & { readonly context: AccessContext }

export type SecretsOperation<Input, Output> = (input: Input, call: SecretsCall) => Output | Promise<Output>

/** Authorizes a request that concerns no secret. */
export const authorizeAll = ({ context, operation }: SecretsCall): void =>
  authorize(context, { action: `secretsmanager:${operation}`, resource: '*' })

/** @returns the secret that a request names, also while it waits for its deletion @throws ApiError `AccessDenied` */
export function anySecret(call: SecretAccess, id = '', keys: ConditionKeys = {}): SecretRecord {
  const { secrets, context, operation } = call
  const secret = secrets.find(id)
  const { arn, name, policy } = secret
  authorize(context, {
    action: `secretsmanager:${operation}`,
    resource: arn,
    keys: {
      'secretsmanager:SecretId': id,
      'secretsmanager:Name': name,
      ...taggedKeys('secretsmanager:ResourceTag', tagsOf(secrets.database, arn)),
      ...keys,
    },
    policy: policy === undefined ? undefined : { document: policy, type: 'resource', ids: secret.principalIds },
  })
  return secret
}

/** @returns the secret that a request names @throws SecretError while it waits for its deletion */
export const secretNamed = (call: SecretAccess, id: string | undefined, keys?: ConditionKeys): SecretRecord =>
  call.secrets.usable(anySecret(call, id, keys).arn)

/** @param version its `key` is null for the default key, which all callers can use. A new version has no `id` yet */
export async function authorizeSecretKey(
  { context }: SecretAccess,
  version: { readonly secret: string; readonly key: string | null; readonly id?: string },
  action: 'Decrypt' | 'GenerateDataKey',
): Promise<void> {
  const { secret, key, id } = version
  if (key === null) return
  const encryptionContext = { SecretARN: secret, ...(id !== undefined && { SecretVersionId: id }) }
  await authorizeServiceKey(context, { service: 'secretsmanager', reference: key, action, encryptionContext })
}

/** Users can read, tag and rotate the secrets of clusters, but change them only through the cluster. */
export function ownSecret(call: SecretsCall, id: string | undefined): SecretRecord {
  const secret = secretNamed(call, id)
  if (secret.managed !== undefined)
    refuse('InvalidRequestException', `You can't change the secret ${secret.name} because it is managed by rds.`)
  return secret
}

export const page = pager({
  size: { member: 'MaxResults', max: 100 },
  token: 'NextToken',
  next: 'NextToken',
  errors: { size: 'InvalidParameterException', token: 'InvalidNextTokenException' },
})
