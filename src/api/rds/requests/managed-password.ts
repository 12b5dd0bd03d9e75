/** `ManageMasterUserPassword` and the parameters that belong to it. */
import type { CreateDBClusterMessage, ModifyDBClusterMessage } from '@aws-sdk/client-rds'
import type { Cluster } from '../../../records/clusters/descriptions.ts'
import type { ManagedSpec } from '../../../services/secrets/managed-passwords.ts'
import { SecretError } from '../../../services/secrets/secret-error.ts'
import type { SecretRecord } from '../../../services/secrets/secret-records.ts'
import { invalidCombination } from '../../errors/api-error.ts'
import { fault } from './fault.ts'
import type { Call } from './operation.ts'

async function withSecrets<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof SecretError) throw fault('KMSKeyNotAccessibleFault', error.message, { cause: error })
    throw error
  }
}

type ManagedInput = Pick<
  CreateDBClusterMessage & ModifyDBClusterMessage,
  'ManageMasterUserPassword' | 'MasterUserPassword' | 'MasterUserSecretKmsKeyId'
>

/** @returns the secret for the master user's password; undefined: the request has the password itself */
export async function newManagedPassword(
  { plane }: Call,
  user: string,
  { ManageMasterUserPassword: manage, MasterUserPassword: password, MasterUserSecretKmsKeyId: key }: ManagedInput,
): Promise<ManagedSpec | undefined> {
  if (!manage && key !== undefined)
    throw invalidCombination(
      'MasterUserSecretKmsKeyId can only be specified when ManageMasterUserPassword is turned on.',
    )
  if (!manage) return undefined
  if (password !== undefined)
    throw invalidCombination('MasterUserPassword cannot be specified when ManageMasterUserPassword is turned on.')
  return withSecrets(() => plane.security.passwords.prepare(user, key ?? null))
}

export interface PasswordManagement {
  /** A secret to create. */
  readonly added?: ManagedSpec | undefined
  /** The secret to delete, because the request turns the management off. */
  readonly removed?: SecretRecord
  /** The secret to rotate. */
  readonly rotated?: SecretRecord
}

/** Tools repeat the key with other changes. @param reference an id, an alias, or the ARN of either @throws KeyError */
async function isKeyOf({ plane }: Call, cluster: Cluster, secret: SecretRecord, reference: string): Promise<boolean> {
  const { keys, passwords } = plane.security
  const arn = passwords.statusOf(cluster.resourceId)?.key
  if (reference === arn || reference === secret.kmsKey) return true
  const isElsewhere = reference.startsWith('arn:') && !reference.startsWith(keys.arn(''))
  return !isElsewhere && keys.keyArn(await keys.find(reference)) === arn
}

/** Returns the change that a modification requests. @throws ApiError `InvalidParameterCombination`, `KMSKeyNotAccessibleFault` */
export async function passwordManagement(
  call: Call,
  cluster: Cluster,
  input: ModifyDBClusterMessage,
): Promise<PasswordManagement> {
  const { passwords } = call.plane.security
  const existing = passwords.of(cluster.resourceId)
  const { ManageMasterUserPassword: manage, MasterUserPassword: password, RotateMasterUserPassword: rotate } = input
  const refusal = call.plane.refusalOf(cluster.name, 'masterPassword')
  if (refusal !== undefined && (rotate || (manage && existing === undefined))) throw invalidCombination(refusal)
  if (existing === undefined) {
    if (rotate)
      throw invalidCombination(
        'RotateMasterUserPassword needs a master user password that is managed in Secrets Manager.',
      )
    return { added: await newManagedPassword(call, cluster.masterUser, input) }
  }
  const { MasterUserSecretKmsKeyId: key } = input
  if (key !== undefined && !(await isKeyOf(call, cluster, existing, key)))
    throw invalidCombination('The KMS key of a managed master user password cannot be changed.')
  if (manage === false) {
    if (password === undefined)
      throw invalidCombination('MasterUserPassword must be specified when ManageMasterUserPassword is turned off.')
    // So that its password does not replace the new one.
    await passwords.settled(existing.arn)
    return { removed: existing }
  }
  if (password !== undefined)
    throw invalidCombination('MasterUserPassword cannot be specified when ManageMasterUserPassword is turned on.')
  if (!rotate) return {}
  if (!input.ApplyImmediately)
    throw invalidCombination(
      'RotateMasterUserPassword needs ApplyImmediately, because it cannot wait for a maintenance window.',
    )
  return { rotated: existing }
}

/** Call this in the transaction that modifies the cluster. */
export function applyPasswordManagement(
  { plane }: Call,
  { resourceId }: Cluster,
  { added, removed }: PasswordManagement,
): void {
  const { passwords, secrets } = plane.security
  if (added !== undefined) passwords.manage(resourceId, added, false)
  if (removed !== undefined) secrets.delete(removed)
}

export const rotatePassword = async ({ plane }: Call, secret: SecretRecord): Promise<void> => {
  await withSecrets(() => plane.security.passwords.rotate(secret))
}
