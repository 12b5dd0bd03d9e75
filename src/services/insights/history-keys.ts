/** The keys of the histories of instances. They are derived from the data key of the cluster, and are only in memory. */
import { hkdfSync } from 'node:crypto'
import type { ClusterRecord, InstanceRecord } from '../../records/clusters/cluster-records.ts'
import { KEY_BYTES } from '../../system/crypto/sealing.ts'
import { UserError } from '../../system/user-error.ts'
import type { StorageKeys } from '../keys/storage-keys.ts'

/** A KMS that fails is not asked in every second. */
const RETRY_MS = 10_000

export class HistoryKeys {
  readonly #storageKeys: () => Pick<StorageKeys, 'decrypt'>
  /** Keys in base64 by the resource id of the instance. */
  readonly #keys = new Map<string, Promise<string>>()

  constructor(storageKeys: () => Pick<StorageKeys, 'decrypt'>) {
    this.#storageKeys = storageKeys
  }

  /** @returns null if the cluster is not encrypted @throws UserError, KeyError */
  async keyOf(cluster: ClusterRecord, { resourceId }: InstanceRecord): Promise<string | null> {
    const { storageKey, keyProblem } = cluster
    if (storageKey === undefined) return null
    if (keyProblem !== undefined) {
      this.#keys.delete(resourceId)
      throw new UserError(`the KMS key of ${cluster.name} cannot be used: ${keyProblem.reason}`)
    }
    return this.#keys.getOrInsertComputed(resourceId, async () => {
      try {
        const dataKey = await this.#storageKeys().decrypt({ resourceId: cluster.resourceId, storageKey })
        const key = Buffer.from(hkdfSync('sha256', dataKey, resourceId, 'borealis insights', KEY_BYTES))
        dataKey.fill(0)
        return key.toString('base64')
      } catch (error) {
        setTimeout(() => this.#keys.delete(resourceId), RETRY_MS).unref()
        throw error
      }
    })
  }

  /** Forgets the keys of all other instances. */
  keepOnly(resourceIds: ReadonlySet<string>): void {
    for (const id of this.#keys.keys()) if (!resourceIds.has(id)) this.#keys.delete(id)
  }
}
