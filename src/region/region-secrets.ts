/**
 * Opens the secrets in the control plane's database with their key from KMS. Without it the region starts anyway: instances that
 * run continue, and everything else waits until the key can be used.
 */

import { AWS_SERVICES } from '../api/aws-services.ts'
import { addAccountColumn, removeExpiredCopy } from '../control/database/account-column.ts'
import { createResourceTables } from '../control/database/resource-tables.ts'
import { rewriteDatabase, unlockSecrets } from '../control/database/secrets-key.ts'
import type { Home } from '../host/home/home.ts'
import { accountId, recordRegion } from '../records/accounts/account.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import { KeyError } from '../records/sealing/key-error.ts'
import { hasSealedSecrets, secretsKeyOf } from '../records/sealing/secret-texts.ts'
import { configuredExternalKey, type DataKeys, RegionDataKeys } from '../services/keys/data-keys.ts'
import { KeyService } from '../services/keys/key-service.ts'
import { configuredRootKey, type RootKey } from '../services/keys/root-key.ts'
import { within } from '../system/time/within.ts'
import { messageOf, UserError } from '../system/user-error.ts'

export interface RegionSecretsOptions {
  readonly home: Pick<Home, 'control' | 'rootKey'>
  readonly store: ControlStore
  /** The region's name. */
  readonly region: string
  readonly say: (line: string) => void
}

export class RegionSecrets {
  readonly rootKey: RootKey
  /** @see RegionDataKeys */
  readonly externalKey: string | undefined
  readonly #options: RegionSecretsOptions
  readonly #dataKeys: DataKeys
  readonly #listeners: (() => void)[] = []
  #opening: Promise<void> | undefined
  #problem: string | undefined

  constructor(options: RegionSecretsOptions) {
    const { home, store, region } = options
    this.#options = options
    this.rootKey = configuredRootKey(home.rootKey)
    this.externalKey = configuredExternalKey()
    addAccountColumn(store, home.control, AWS_SERVICES)
    createResourceTables(store.database, AWS_SERVICES)
    // The names of keys contain it, and commands have to decrypt them as well.
    recordRegion(store.database, region)
    const scope = { region, account: accountId(store.database) }
    const keys = new KeyService({ scope, store, rootKey: this.rootKey })
    this.#dataKeys = new RegionDataKeys(keys, { external: this.externalKey })
  }

  /** Why secrets cannot be decrypted, or are not encrypted yet; undefined when there is no problem. */
  get problem(): string | undefined {
    return this.#problem
  }

  /** Returns the key of the secrets for commands of the region's user, in base64. @throws UserError while it cannot be used */
  key(): string {
    const key = secretsKeyOf(this.#options.store.database)
    if (key === undefined) throw new UserError(this.#problem ?? 'the secrets of the region are not encrypted')
    return Buffer.from(key).toString('base64')
  }

  /** @param listener is called when secrets can be read and written, at once if they can be already */
  onOpen(listener: () => void): void {
    this.#listeners.push(listener)
    if (this.#isOpen) listener()
  }

  get #isOpen(): boolean {
    return secretsKeyOf(this.#options.store.database) !== undefined
  }

  /** Resolves when secrets are open, their key was refused, or the KMS has not answered in time. */
  async open(answerMsMax: number): Promise<void> {
    await within(answerMsMax, this.#open(), { ref: false })
    if (!this.#isOpen && this.#problem === undefined)
      this.#report(new KeyError('KeyUnavailableException', 'The KMS does not respond.'))
  }

  #open(): Promise<void> {
    const { home, store, say } = this.#options
    this.#opening ??= unlockSecrets(store, this.#dataKeys)
      .then(() => {
        removeExpiredCopy(home.control, Date.now())
        if (this.#problem !== undefined) say('secrets: the passwords and keys of this region can be used again')
        this.#problem = undefined
        for (const listener of this.#listeners) listener()
      })
      .catch((error: unknown) => this.#report(error))
      .finally(() => {
        this.#opening = undefined
      })
    return this.#opening
  }

  #report(error: unknown): void {
    const { store, say } = this.#options
    const isSealed = hasSealedSecrets(store.database)
    const effect = isSealed
      ? 'the passwords and keys of this region cannot be decrypted, so no instance can start, and the API refuses requests'
      : 'the passwords and keys of this region are not encrypted yet'
    const problem = `${effect}: ${messageOf(error)}`
    if (problem !== this.#problem) say(`secrets: ${problem}`)
    this.#problem = problem
  }

  /** Call this regularly. */
  async check(): Promise<void> {
    const { home, store } = this.#options
    if (!this.#isOpen) return this.#open()
    rewriteDatabase(store.database)
    removeExpiredCopy(home.control, Date.now())
  }
}
