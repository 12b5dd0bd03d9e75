/**
 * The data keys of clusters, which encrypt their volumes (docs/operate/encryption.md). They are stored in the records of the
 * clusters, encrypted by a key of a KMS.
 */
import { volumeKeyId } from '../../protocol/volume-key.ts'
import type { ClusterRecord, StorageKey } from '../../records/clusters/cluster-records.ts'
import type { NewStorageKey } from '../../records/clusters/descriptions.ts'
import { newResourceId } from '../../records/names/resource-id.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import type { EncryptedDataKey } from './data-key.ts'
import type { DataKeys } from './data-keys.ts'
import type { EncryptionContext } from './key-service.ts'

/** Whether new clusters are encrypted unless the request says something else. */
export const ENCRYPTS_BY_DEFAULT = true

/** `KmsKeyId` for the default key, which can be in another KMS. */
export const DEFAULT_KMS_KEY = 'alias/aws/rds'

export type KeyOwner = Pick<ClusterRecord, 'resourceId'> & { readonly storageKey: StorageKey }

interface KeySource extends Pick<ClusterRecord, 'resourceId'> {
  readonly storageKey?: StorageKey | null
}

/** Returns the same encryption context as AWS, where key policies can refer to it. */
const contextOf = (resourceId: string): EncryptionContext => ({ 'aws:rds:dbc-id': resourceId })

const stored = (plaintext: Uint8Array, { key, encrypted }: EncryptedDataKey): StorageKey => ({
  id: volumeKeyId(plaintext),
  kmsKey: key,
  encrypted: Buffer.from(encrypted).toString('base64'),
})

const encryptedKey = ({ kmsKey, encrypted }: StorageKey): EncryptedDataKey => ({
  key: kmsKey,
  encrypted: Buffer.from(encrypted, 'base64'),
})

export class StorageKeys {
  readonly #dataKeys: DataKeys

  constructor(dataKeys: DataKeys) {
    this.#dataKeys = dataKeys
  }

  /**
   * Generates the key of a new cluster if the request does not say whether it is encrypted.
   * @param canEncrypt see `ControlPlane` @throws KeyError
   */
  async generateDefault(canEncrypt: boolean): Promise<NewStorageKey | null> {
    return ENCRYPTS_BY_DEFAULT && canEncrypt ? this.generate(null) : null
  }

  /** @param kmsKey an id, an alias or an ARN; null: the default key @throws KeyError */
  async generate(kmsKey: string | null): Promise<NewStorageKey> {
    const wanted = kmsKey === DEFAULT_KMS_KEY ? null : kmsKey
    const resourceId = newResourceId('cluster')
    const dataKey = await this.#dataKeys.generate(wanted, 'rds', contextOf(resourceId))
    const key = stored(dataKey.plaintext, dataKey)
    dataKey.plaintext.fill(0)
    return { resourceId, key }
  }

  /**
   * Copies the key for a clone, which reads the blocks of its source and therefore has the same data key. Encrypted separately,
   * it remains when the source is deleted.
   * @param kmsKey undefined: the key of the source
   * @returns null when the source is not encrypted
   * @throws KeyError
   */
  async copy({ resourceId: source, storageKey }: KeySource, kmsKey?: string): Promise<NewStorageKey | null> {
    if (storageKey == null) return null
    const resourceId = newResourceId('cluster')
    const plaintext = await this.decrypt({ resourceId: source, storageKey })
    try {
      const wanted = kmsKey ?? storageKey.kmsKey
      const key = stored(plaintext, await this.#dataKeys.encrypt(wanted, 'rds', plaintext, contextOf(resourceId)))
      return { resourceId, key }
    } finally {
      plaintext.fill(0)
    }
  }

  /** Encrypts the data key of a cluster with another KMS key. @param kmsKey null: the default key @throws KeyError */
  async reencrypt(owner: KeyOwner, kmsKey: string | null): Promise<StorageKey> {
    const plaintext = await this.decrypt(owner)
    try {
      return stored(plaintext, await this.#dataKeys.encrypt(kmsKey, 'rds', plaintext, contextOf(owner.resourceId)))
    } finally {
      plaintext.fill(0)
    }
  }

  /** @returns the data key, which the caller erases @throws KeyError */
  async decrypt({ resourceId, storageKey }: KeyOwner): Promise<Buffer> {
    const plaintext = await this.#dataKeys.decrypt(encryptedKey(storageKey), contextOf(resourceId))
    if (volumeKeyId(plaintext) === storageKey.id) return plaintext
    plaintext.fill(0)
    throw new KeyError('InvalidCiphertextException', `${storageKey.kmsKey} has decrypted another data key.`)
  }

  /** Whether the KMS key can be used. @throws KeyError */
  check({ resourceId, storageKey }: KeyOwner): Promise<void> {
    return this.#dataKeys.check(encryptedKey(storageKey), contextOf(resourceId))
  }
}
