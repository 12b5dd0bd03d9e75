/**
 * Secrets with versions, as in AWS Secrets Manager. Each version has a data key of its own, which KMS encrypts. The API adds AWS's
 * protocol.
 */

import { randomBytes, randomUUID } from 'node:crypto'
import { AccountDatabase } from '../../records/database/account-database.ts'
import { replaceTags } from '../../records/resources/tags.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import { seal, unseal } from '../../system/crypto/sealing.ts'
import type { DataKeys } from '../keys/data-keys.ts'
import type { KeyServiceOptions } from '../keys/key-service.ts'
import { SecretError } from './secret-error.ts'
import {
  deleteSecretRecord,
  deleteVersion,
  putSecret,
  putStages,
  putVersion,
  type SecretRecord,
  type Stage,
  secretRecord,
  secretRecords,
  type VersionRecord,
  versionsOf,
} from './secret-records.ts'

export const CURRENT: Stage = 'AWSCURRENT'
export const PENDING: Stage = 'AWSPENDING'
export const PREVIOUS: Stage = 'AWSPREVIOUS'

const DAY_MS = 86_400_000
/** More than any region uses, and few enough to list. */
export const SECRETS_MAX = 10_000
/** AWS's limits. */
const VALUE_BYTES_MAX = 65_536
const VERSIONS_MAX = 100

export type SecretValue = string | Uint8Array

/** A version that is not stored yet. */
export type NewVersion = Omit<VersionRecord, 'stages' | 'createdMs'>

const SUFFIX = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'

const bytesOf = (value: SecretValue): Uint8Array => (typeof value === 'string' ? Buffer.from(value) : value)

const context = ({ secret, id }: Pick<VersionRecord, 'secret' | 'id'>) => ({ SecretARN: secret, SecretVersionId: id })

const sealContext = (version: Pick<VersionRecord, 'secret' | 'id' | 'type'>): Buffer =>
  Buffer.from(JSON.stringify([version.secret, version.id, version.type]))

export class SecretService {
  readonly database: AccountDatabase
  readonly #options: Pick<KeyServiceOptions, 'scope' | 'store'>
  readonly #dataKeys: DataKeys
  readonly #now: () => number

  constructor(options: Omit<KeyServiceOptions, 'rootKey'>, dataKeys: DataKeys) {
    this.#options = options
    this.database = new AccountDatabase(options.store.database, options.scope.account)
    this.#dataKeys = dataKeys
    this.#now = options.now ?? Date.now
  }

  transaction<T>(body: () => T): T {
    return this.#options.store.transaction(body)
  }

  newArn(name: string): string {
    const { region, account } = this.#options.scope
    const end = [...randomBytes(6)].map((byte) => SUFFIX[byte % SUFFIX.length]).join('')
    return `arn:aws:secretsmanager:${region}:${account}:secret:${name}-${end}`
  }

  // -------------------------------------------------------------- finding

  /** @throws SecretError `ResourceNotFoundException` */
  find(id: string): SecretRecord {
    const found = secretRecord(this.database, id)
    if (found === undefined || (found.deletionMs !== null && found.deletionMs <= this.#now()))
      throw new SecretError('ResourceNotFoundException', "Secrets Manager can't find the specified secret.")
    return found
  }

  /** @throws SecretError `ResourceNotFoundException`, `InvalidRequestException` while it waits for its deletion */
  usable(id: string): SecretRecord {
    const found = this.find(id)
    if (found.deletionMs !== null)
      throw new SecretError(
        'InvalidRequestException',
        "You can't perform this operation on the secret because it was marked for deletion.",
      )
    return found
  }

  /** @throws SecretError `ResourceNotFoundException` */
  version({ arn }: SecretRecord, { id, stage }: { readonly id?: string; readonly stage?: Stage }): VersionRecord {
    const found = versionsOf(this.database, arn).find(
      (each) => (id === undefined || each.id === id) && (stage === undefined || each.stages.includes(stage)),
    )
    if (found === undefined) {
      const what = id === undefined ? `staging label: ${stage}` : `VersionId: ${id}`
      throw new SecretError(
        'ResourceNotFoundException',
        `Secrets Manager can't find the specified secret value for ${what.slice(0, 300)}`,
      )
    }
    return found
  }

  /** @throws SecretError `DecryptionFailure` */
  async read(version: VersionRecord): Promise<Buffer> {
    let dataKey: Buffer
    try {
      dataKey = await this.#dataKeys.decrypt({ key: version.key, encrypted: version.dataKey }, context(version))
    } catch (cause) {
      throw new SecretError(
        'DecryptionFailure',
        `Secrets Manager can't decrypt the secret value: ${cause instanceof KeyError ? cause.message : 'KMS failed.'}`,
        { cause },
      )
    }
    const value = unseal(dataKey, version.sealed, sealContext(version))
    dataKey.fill(0)
    if (value === undefined) throw new Error(`version ${version.id} of ${version.secret} is damaged`)
    return value
  }

  // -------------------------------------------------------------- changing

  /**
   * Encrypts a value. Nothing is stored yet, because a transaction must not wait for KMS.
   * @throws SecretError `EncryptionFailure`, `InvalidParameterException`
   */
  async encrypt(
    { arn, kmsKey }: Pick<SecretRecord, 'arn' | 'kmsKey'>,
    value: SecretValue,
    id: string = randomUUID(),
  ): Promise<NewVersion> {
    const bytes = bytesOf(value)
    if (bytes.length < 1 || bytes.length > VALUE_BYTES_MAX)
      throw new SecretError('InvalidParameterException', `A secret value must have 1 to ${VALUE_BYTES_MAX} bytes.`)
    const version = { secret: arn, id, type: typeof value === 'string' ? 'text' : 'binary' } as const
    try {
      const { key, encrypted, plaintext } = await this.#dataKeys.generate(kmsKey, 'secretsmanager', context(version))
      const sealed = seal(plaintext, bytes, sealContext(version))
      plaintext.fill(0)
      return { ...version, key, dataKey: encrypted, sealed }
    } catch (cause) {
      if (!(cause instanceof KeyError)) throw cause
      throw new SecretError('EncryptionFailure', `Secrets Manager can't encrypt the secret value: ${cause.message}`, {
        cause,
      })
    }
  }

  /** Call this in a transaction. @throws SecretError `ResourceExistsException`, `LimitExceededException` */
  create(spec: Pick<SecretRecord, 'arn' | 'name' | 'description' | 'kmsKey' | 'managed'>): SecretRecord {
    const existing = secretRecord(this.database, spec.name)
    if (existing?.deletionMs != null && existing.deletionMs > this.#now())
      throw new SecretError(
        'InvalidRequestException',
        "You can't create this secret because a secret with this name is already scheduled for deletion.",
      )
    if (existing !== undefined && existing.deletionMs === null)
      throw new SecretError(
        'ResourceExistsException',
        `The operation failed because the secret ${spec.name} already exists.`,
      )
    if (existing !== undefined) this.delete(existing)
    if (secretRecords(this.database).length >= SECRETS_MAX)
      throw new SecretError('LimitExceededException', `A region can have at most ${SECRETS_MAX} secrets.`)
    const nowMs = this.#now()
    return putSecret(this.database, { ...spec, createdMs: nowMs, changedMs: nowMs, deletionMs: null })
  }

  delete({ arn }: SecretRecord): void {
    this.transaction(() => {
      deleteSecretRecord(this.database, arn)
      replaceTags(this.database, arn, [])
    })
  }

  /** Stores a version and moves stages to it. Call this in a transaction. */
  add(secret: SecretRecord, version: NewVersion, stages: readonly Stage[]): VersionRecord {
    const stored = { ...version, createdMs: this.#now(), stages: [] }
    putVersion(this.database, stored)
    for (const stage of stages) this.moveStage(secret, stage, stored.id)
    this.#removeOldVersions(secret)
    putSecret(this.database, { ...this.find(secret.arn), changedMs: stored.createdMs })
    return this.version(secret, { id: stored.id })
  }

  /**
   * Moves a stage from the version that has it. If that is `AWSCURRENT`, the earlier version becomes `AWSPREVIOUS`.
   * @param to null: no version has it any more
   */
  moveStage({ arn }: SecretRecord, stage: Stage, to: string | null): void {
    const versions = versionsOf(this.database, arn)
    const from = versions.find(({ stages }) => stages.includes(stage))
    if (from?.id === to) return
    for (const each of versions) {
      const stages = new Set(each.stages)
      stages.delete(stage)
      if (stage === CURRENT && from !== undefined) {
        if (each === from) stages.add(PREVIOUS)
        else stages.delete(PREVIOUS)
      }
      if (each.id === to) stages.add(stage)
      putStages(this.database, each, [...stages].sort())
    }
  }

  /** Versions without a stage are kept for a day, as on AWS, unless there are too many. */
  #removeOldVersions({ arn }: SecretRecord): void {
    const versions = versionsOf(this.database, arn)
    const unused = versions.filter(({ stages }) => stages.length === 0)
    const excess = versions.length - VERSIONS_MAX
    for (const [index, each] of unused.entries())
      if (index < excess || each.createdMs < this.#now() - DAY_MS) deleteVersion(this.database, each)
  }

  /** Deletes the secrets whose recovery window has ended. */
  runSchedule(): void {
    const nowMs = this.#now()
    for (const each of secretRecords(this.database))
      if (each.deletionMs !== null && each.deletionMs <= nowMs) this.delete(each)
  }
}
