/** The built-in KMS: keys that encrypt short messages, above all the data keys of other parts. The API adds AWS's protocol. */

import { hkdfSync, randomBytes, randomUUID } from 'node:crypto'
import type { DatabaseSync } from 'node:sqlite'
import { AccountDatabase } from '../../records/database/account-database.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import { replaceTags } from '../../records/resources/tags.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import { KEY_BYTES, SEAL_BYTES, seal, unseal } from '../../system/crypto/sealing.ts'
import { emptyLog } from '../../system/files/sqlite-statements.ts'
import {
  alias,
  deleteKey,
  type KeyRecord,
  keyRecord,
  keyRecords,
  type MaterialRecord,
  material,
  materialsOf,
  putAlias,
  putKey,
  putMaterial,
  putRootFingerprint,
  rootFingerprint,
} from './key-records.ts'
import type { RootKey } from './root-key.ts'

export type EncryptionContext = Readonly<Record<string, string>>

export interface KeyServiceOptions {
  readonly scope: ArnScope
  readonly store: {
    readonly database: DatabaseSync
    transaction<T>(body: () => T): T
  }
  readonly rootKey: RootKey
  readonly now?: () => number
}

const DAY_MS = 86_400_000
/** More than any region uses, and few enough to list. */
export const KEYS_MAX = 10_000
/** AWS's limit. */
const ROTATIONS_ON_DEMAND_MAX = 25
/** AWS rotates the keys that it manages once a year. */
export const ROTATION_DAYS = 365

/** Services that have a key of their own, which is created when it is first used. */
const MANAGED_ALIASES: Readonly<Record<string, string>> = {
  'alias/aws/rds': 'Default key that protects my RDS database volumes when no other key is defined',
  'alias/aws/secretsmanager': 'Default key that protects my Secrets Manager data when no other key is defined',
  'alias/aws/sns': 'Default key that protects my SNS data when no other key is defined',
}

/** An encrypted message: version, key, generation of its material, then the sealed plaintext. */
const HEADER_BYTES = 1 + 16 + 4
const FORMAT = 1

const header = ({ id }: KeyRecord, generation: number): Buffer => {
  const bytes = Buffer.alloc(HEADER_BYTES)
  bytes.writeUInt8(FORMAT)
  bytes.write(id.replaceAll('-', ''), 1, 'hex')
  bytes.writeUInt32BE(generation, 17)
  return bytes
}

/** Independent of the order in which the caller names the pairs. */
const contextBytes = (context: EncryptionContext): Buffer =>
  Buffer.from(JSON.stringify(Object.entries(context).sort(([a], [b]) => (a < b ? -1 : 1))))

const formatUuid = (hex: string): string => hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

export class KeyService {
  readonly database: AccountDatabase
  readonly #options: KeyServiceOptions
  readonly #now: () => number
  /** The database's log may still contain destroyed material. */
  #mustEmptyLog = false

  constructor(options: KeyServiceOptions) {
    this.#options = options
    this.database = new AccountDatabase(options.store.database, options.scope.account)
    this.#now = options.now ?? Date.now
  }

  transaction<T>(body: () => T): T {
    return this.#options.store.transaction(body)
  }

  arn(resource: string): string {
    const { region, account } = this.#options.scope
    return `arn:aws:kms:${region}:${account}:${resource}`
  }

  keyArn = ({ id }: Pick<KeyRecord, 'id'>): string => this.arn(`key/${id}`)

  // -------------------------------------------------------------- finding keys

  /** @throws KeyError `NotFoundException` */
  key(id: string): KeyRecord {
    const found = keyRecord(this.database, id)
    // Its deletion is due, and a moment later it is gone.
    const isGone = found?.state.is === 'PendingDeletion' && found.state.deletionMs <= this.#now()
    if (found === undefined || isGone)
      throw new KeyError('NotFoundException', `Key '${this.arn(`key/${id.slice(0, 2048)}`)}' does not exist`)
    return found
  }

  /**
   * @param reference an id, an alias, or the ARN of either
   * @returns the key. The alias of a service gets its key at the first use
   * @throws KeyError `NotFoundException`, `InvalidArnException`
   */
  async find(reference: string): Promise<KeyRecord> {
    const own = this.arn('')
    if (reference.startsWith('arn:') && !reference.startsWith(own)) {
      if (!/^arn:[\w-]+:kms:[\w-]*:\d*:(key|alias)\/./.test(reference))
        throw new KeyError('InvalidArnException', `Invalid arn ${reference.slice(0, 2048)}`)
      throw new KeyError('NotFoundException', `${reference.slice(0, 2048)} does not exist in this region and account.`)
    }
    const resource = reference.startsWith(own) ? reference.slice(own.length) : reference
    if (!resource.startsWith('alias/')) return this.key(resource.replace(/^key\//, ''))
    const found = alias(this.database, resource)
    if (found !== undefined) return this.key(found.key)
    if (Object.hasOwn(MANAGED_ALIASES, resource)) return this.#createManaged(resource)
    throw new KeyError('NotFoundException', `Alias ${this.arn(resource.slice(0, 2048))} is not found.`)
  }

  #createManaged(name: string): Promise<KeyRecord> {
    return this.#transactionWithRoot((root) => {
      // Another request may have been faster.
      const existing = alias(this.database, name)
      if (existing !== undefined) return this.key(existing.key)
      const description = MANAGED_ALIASES[name] ?? ''
      const key = this.#create(root, { description, manager: 'AWS', policy: this.defaultPolicy() })
      const nowMs = this.#now()
      putAlias(this.database, { name, key: key.id, createdMs: nowMs, updatedMs: nowMs })
      const rotation = { periodDays: ROTATION_DAYS, nextMs: nowMs + ROTATION_DAYS * DAY_MS }
      return putKey(this.database, { ...key, rotation })
    })
  }

  // -------------------------------------------------------------- the root key

  /** @throws KeyError `KeyUnavailableException` when it cannot be read, or is not the one that the keys depend on */
  async #root(): Promise<Buffer> {
    const { rootKey } = this.#options
    if (rootFingerprint(this.database.connection) === undefined) rootKey.create()
    const root = await rootKey.read()
    const fingerprint = Buffer.from(hkdfSync('sha256', root, '', 'borealis root key fingerprint', 16)).toString('hex')
    this.transaction(() => {
      const known = rootFingerprint(this.database.connection)
      if (known === undefined) putRootFingerprint(this.database.connection, fingerprint)
      else if (known !== fingerprint)
        throw new KeyError(
          'KeyUnavailableException',
          'The root key is not the one that encrypts the keys of this region.',
        )
    })
    return root
  }

  /** Runs a transaction that needs the root key, and erases the key afterwards. */
  async #transactionWithRoot<T>(body: (root: Buffer) => T): Promise<T> {
    const root = await this.#root()
    try {
      return this.transaction(() => body(root))
    } finally {
      root.fill(0)
    }
  }

  /** @throws KeyError `KeyUnavailableException` if there are keys that cannot be used because of the root key */
  async check(): Promise<void> {
    if (rootFingerprint(this.database.connection) !== undefined) (await this.#root()).fill(0)
  }

  /** Derives a key from the root key, after verifying that. @throws KeyError `KeyUnavailableException` */
  deriveFromRoot<T>(derive: (root: Buffer) => T): Promise<T> {
    return this.#transactionWithRoot(derive)
  }

  // -------------------------------------------------------------- changing keys

  /** Allows everything to the account, which can delegate it with IAM policies. */
  defaultPolicy(): string {
    const { account } = this.#options.scope
    const statement = {
      Sid: 'Enable IAM User Permissions',
      Effect: 'Allow',
      Principal: { AWS: `arn:aws:iam::${account}:root` },
      Action: 'kms:*',
      Resource: '*',
    }
    return JSON.stringify({ Version: '2012-10-17', Id: 'key-default-1', Statement: [statement] }, undefined, 2)
  }

  #create(root: Buffer, spec: Pick<KeyRecord, 'description' | 'manager' | 'policy' | 'principalIds'>): KeyRecord {
    if (keyRecords(this.database).length >= KEYS_MAX)
      throw new KeyError('LimitExceededException', `A region can have at most ${KEYS_MAX} keys.`)
    const key: KeyRecord = {
      id: randomUUID(),
      createdMs: this.#now(),
      state: { is: 'Enabled' },
      generation: 1,
      rotation: null,
      ...spec,
    }
    putKey(this.database, key)
    this.#addMaterial(root, key, 1, 'created')
    return key
  }

  /** @param recorded is called in the same transaction, with the new key */
  create<T>(
    spec: Pick<KeyRecord, 'description' | 'policy' | 'principalIds'>,
    recorded: (key: KeyRecord) => T,
  ): Promise<T> {
    return this.#transactionWithRoot((root) => recorded(this.#create(root, { ...spec, manager: 'CUSTOMER' })))
  }

  /** Returns the context that binds a sealed material to its key and generation. */
  #materialContext(key: KeyRecord, generation: number): Buffer {
    return Buffer.from(`${this.keyArn(key)}:${generation}`)
  }

  #addMaterial(root: Buffer, key: KeyRecord, generation: number, reason: MaterialRecord['reason']): void {
    const fresh = randomBytes(KEY_BYTES)
    const sealed = seal(root, fresh, this.#materialContext(key, generation))
    fresh.fill(0)
    putMaterial(this.database, key.id, { generation, sealed, createdMs: this.#now(), reason })
  }

  /** Later messages are encrypted with new material. The old one still decrypts. @throws KeyError */
  rotate(id: string, reason: 'AUTOMATIC' | 'ON_DEMAND'): Promise<KeyRecord> {
    return this.#transactionWithRoot((root) => {
      const key = this.requireUsable(this.key(id))
      const earlier = materialsOf(this.database, id)
      if (reason === 'ON_DEMAND' && earlier.filter((each) => each.reason === reason).length >= ROTATIONS_ON_DEMAND_MAX)
        throw new KeyError('LimitExceededException', `A key can be rotated ${ROTATIONS_ON_DEMAND_MAX} times on demand.`)
      const generation = key.generation + 1
      this.#addMaterial(root, key, generation, reason)
      const { rotation } = key
      const next = rotation && { ...rotation, nextMs: this.#now() + rotation.periodDays * DAY_MS }
      return putKey(this.database, { ...key, generation, rotation: reason === 'AUTOMATIC' ? next : rotation })
    })
  }

  /** Destroys keys whose waiting period has ended, and rotates those that are due. */
  async runSchedule(): Promise<void> {
    const nowMs = this.#now()
    const isDue = ({ state }: KeyRecord): boolean => state.is === 'PendingDeletion' && state.deletionMs <= nowMs
    const keys = keyRecords(this.database)
    const expired = keys.filter(isDue)
    if (expired.length > 0) this.#destroy(expired)
    if (this.#mustEmptyLog) this.#mustEmptyLog = !emptyLog(this.database.connection)
    for (const { id, state, rotation } of keys)
      if (state.is === 'Enabled' && rotation !== null && rotation.nextMs <= nowMs) await this.rotate(id, 'AUTOMATIC')
  }

  /** The keys of a deleted account were destroyed: the log may still contain their material. */
  forgetDestroyed(): void {
    this.#mustEmptyLog = true
  }

  #destroy(keys: readonly KeyRecord[]): void {
    // Deleted rows are overwritten in the file.
    this.database.connection.exec('PRAGMA secure_delete = ON')
    this.transaction(() => {
      for (const key of keys) {
        deleteKey(this.database, key.id)
        replaceTags(this.database, this.keyArn(key), [])
      }
    })
    this.#mustEmptyLog = true
  }

  // -------------------------------------------------------------- using keys

  /** @throws KeyError `DisabledException`, `KMSInvalidStateException` */
  requireUsable(key: KeyRecord): KeyRecord {
    const { is } = key.state
    if (is === 'Disabled') throw new KeyError('DisabledException', `${this.keyArn(key)} is disabled.`)
    if (is === 'PendingDeletion')
      throw new KeyError('KMSInvalidStateException', `${this.keyArn(key)} is pending deletion.`)
    return key
  }

  async #withMaterial<T>(key: KeyRecord, generation: number, use: (bytes: Buffer) => T): Promise<T> {
    const root = await this.#root()
    // It may have been disabled or deleted meanwhile.
    this.requireUsable(this.key(key.id))
    const stored = material(this.database, key.id, generation)
    const bytes = stored && unseal(root, stored.sealed, this.#materialContext(key, generation))
    root.fill(0)
    if (stored === undefined) throw new KeyError('InvalidCiphertextException', 'The ciphertext is invalid.')
    if (bytes === undefined) throw new Error(`the material of ${this.keyArn(key)} is damaged`)
    try {
      return use(bytes)
    } finally {
      bytes.fill(0)
    }
  }

  /** @throws KeyError */
  encrypt(key: KeyRecord, plaintext: Uint8Array, context: EncryptionContext): Promise<Buffer> {
    return this.#withMaterial(key, key.generation, (bytes) => {
      const head = header(key, key.generation)
      return Buffer.concat([head, seal(bytes, plaintext, Buffer.concat([head, contextBytes(context)]))])
    })
  }

  /** @returns the key that encrypted a message @throws KeyError `InvalidCiphertextException` */
  keyOf(message: Uint8Array): KeyRecord {
    const bytes = Buffer.from(message)
    const isOurs = bytes.length >= HEADER_BYTES + SEAL_BYTES && bytes[0] === FORMAT
    const found = isOurs && keyRecord(this.database, formatUuid(bytes.toString('hex', 1, 17)))
    if (!found) throw new KeyError('InvalidCiphertextException', 'The ciphertext is not from a key of this region.')
    return this.key(found.id)
  }

  /** @throws KeyError `InvalidCiphertextException` also for another context */
  async decrypt(message: Uint8Array, context: EncryptionContext): Promise<Buffer> {
    const key = this.keyOf(message)
    const head = Buffer.from(message.subarray(0, HEADER_BYTES))
    const plaintext = await this.#withMaterial(key, head.readUInt32BE(17), (bytes) =>
      unseal(bytes, message.subarray(HEADER_BYTES), Buffer.concat([head, contextBytes(context)])),
    )
    if (plaintext === undefined)
      throw new KeyError(
        'InvalidCiphertextException',
        'The ciphertext was changed, or the encryption context is different.',
      )
    return plaintext
  }
}
