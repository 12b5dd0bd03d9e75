/** `StorageEncrypted` and `KmsKeyId` of requests, and what descriptions contain of them. */
import type { CreateDBClusterMessage, DBCluster } from '@aws-sdk/client-rds'
import type { SnapshotCluster } from '../../../jobs/snapshots/snapshot.ts'
import type { Cluster, NewStorageKey } from '../../../records/clusters/descriptions.ts'
import { KINDS } from '../../../records/clusters/kind-features.ts'
import type { StorageKeys } from '../../../services/keys/storage-keys.ts'
import { invalidCombination } from '../../errors/api-error.ts'
import type { Call } from './operation.ts'

/** @param kmsKey the ARN of the KMS key; undefined or null: the storage is not encrypted */
export const showEncryption = (
  kmsKey: string | null | undefined,
): Pick<DBCluster, 'StorageEncrypted' | 'StorageEncryptionType' | 'KmsKeyId'> => ({
  StorageEncrypted: kmsKey != null,
  StorageEncryptionType: kmsKey == null ? 'none' : 'sse-kms',
  KmsKeyId: kmsKey ?? undefined,
})

/** @throws ApiError `InvalidParameterCombination` in a region without volumes */
function storageKeysOf({ plane }: Call): StorageKeys {
  if (plane.canEncrypt) return plane.security.storageKeys
  const { is, features } = KINDS['volume-less']
  throw invalidCombination(`Each DB cluster of this region is ${is}, so ${features.encryption}.`)
}

/** @returns the ARN of a key for later use; undefined when the request names none */
export async function usableKmsKey(call: Call, key: string | undefined): Promise<string | undefined> {
  return key === undefined ? undefined : (await storageKeysOf(call).generate(key)).key.kmsKey
}

type EncryptionInput = Pick<CreateDBClusterMessage, 'StorageEncrypted' | 'KmsKeyId'>

/** Creates the key for an empty cluster. @returns null when it is not encrypted */
export async function newStorageKey(
  call: Call,
  { StorageEncrypted: isEncrypted, KmsKeyId: key }: EncryptionInput,
): Promise<NewStorageKey | null> {
  const { plane } = call
  if (isEncrypted === false && key !== undefined)
    throw invalidCombination('KmsKeyId cannot be specified when StorageEncrypted is false.')
  if (isEncrypted === false) return null
  if (isEncrypted || key !== undefined) return storageKeysOf(call).generate(key ?? null)
  return plane.security.storageKeys.generateDefault(plane.canEncrypt)
}

/** Returns the key for a cluster that starts with the blocks of another one. */
export async function clonedStorageKey(
  call: Call,
  source: Cluster,
  key: string | undefined,
): Promise<NewStorageKey | null> {
  if (source.storageKey === null && key !== undefined)
    throw invalidCombination(
      `KmsKeyId cannot be specified, because ${source.name} is not encrypted: restore a snapshot of it with KmsKeyId instead.`,
    )
  return call.plane.security.storageKeys.copy(source, key)
}

/**
 * Returns the key for a cluster that is restored from a snapshot. With the data key of the source, it can read the blocks of
 * that instead of copying them. A request that names a key always gets a new data key.
 */
export async function snapshotStorageKey(
  call: Call,
  { resourceId, kmsKey }: SnapshotCluster,
  key: string | undefined,
): Promise<NewStorageKey | null> {
  const source = call.plane.clusters().find((each) => each.resourceId === resourceId)
  return key === undefined && kmsKey !== undefined && source?.storageKey?.kmsKey === kmsKey
    ? call.plane.security.storageKeys.copy(source)
    : restoredStorageKey(call, kmsKey, key)
}

/** Returns the key for a cluster whose data is copied from a backup. @param backedUp the KMS key that the cluster had */
export async function restoredStorageKey(
  call: Call,
  backedUp: string | undefined,
  key: string | undefined,
): Promise<NewStorageKey | null> {
  const wanted = key ?? backedUp
  return wanted === undefined ? null : storageKeysOf(call).generate(wanted)
}
