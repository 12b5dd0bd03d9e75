/**
 * The backup stores of a region. New snapshots go to the configured one; older ones stay where they are. The recovery key and what
 * proves that the region owns its part of a store are in the control plane's database. That proof also identifies a store that
 * has moved.
 */

import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { newRecoveryKey, type RecoveryKey } from '../../backup/repository/recovery-key.ts'
import { listSnapshotKeys, Repository } from '../../backup/repository/repository.ts'
import { lastClaimToken, RepositoryOwner } from '../../backup/repository/repository-owner.ts'
import { checkStoreLocation, openStore } from '../../backup/repository/store-location.ts'
import type { ObjectStore } from '../../backup/stores/object-store.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { storeWithBarrier } from '../../backup/stores/store-with-barrier.ts'
import type { Home } from '../../host/home/home.ts'
import { identifyHome } from '../../host/home/home-identity.ts'
import { FIRST_MACHINE } from '../../host/peers/machine.ts'
import { openSecret, sealSecret } from '../../records/sealing/secret-texts.ts'
import type { Barrier } from '../../system/barrier.ts'
import { randomId } from '../../system/crypto/random-id.ts'
import { hasTable } from '../../system/files/sqlite-statements.ts'
import { clockDistanceMs } from '../../system/time/wall-clock.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { BackupFailures } from './backup-failures.ts'
import { recordStoreMove } from './store-move.ts'

/** The location in records of snapshots in the home, which can be moved. With several hosts, it is the first one's home. */
const IN_HOME = 'home'
/** The free space that databases need on the same disk: below this, storage deletes history. */
export const FREE_BYTES_MIN = 2 ** 31
export const TOKEN_CHARS = 20
/** Lifecycle rules act on objects that are at least a day old. */
const CHECK_RULES_MS = 3_600_000

const SHARE = 'set BOREALIS_BACKUP_STORE on all managers to a store that all hosts reach'
const IN_FIRST_HOME = `snapshots are in the home of ${FIRST_MACHINE}, and can only be used while it is the active manager: ${SHARE}`

const mayBeCopy = (location: string): string =>
  `this home may be a copy of the one that writes its backups to ${location}: to change them from here, start it once with that BOREALIS_BACKUP_STORE`

export function createBackupTables(database: DatabaseSync): void {
  database.exec(`
    CREATE TABLE IF NOT EXISTS backup_key (only INTEGER PRIMARY KEY CHECK (only = 1), key TEXT NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS backup_claim (
      store TEXT NOT NULL, token TEXT NOT NULL, PRIMARY KEY (store, token)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS backup_claimed (store TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS backup_claimant (store TEXT PRIMARY KEY, home TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS backup_moved (store TEXT PRIMARY KEY, moved_to TEXT NOT NULL) STRICT, WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS backup_unreadable (
      store TEXT NOT NULL, key TEXT NOT NULL, since_ms INTEGER NOT NULL, is_reported INTEGER NOT NULL,
      PRIMARY KEY (store, key)
    ) STRICT, WITHOUT ROWID;
  `)
}

const storedRecoveryKey = (database: DatabaseSync): string | undefined =>
  database.prepare('SELECT key FROM backup_key').get()?.key as string | undefined

/** Creates the key at the first call. @throws KeyError `KeyUnavailableException` while secrets are locked */
export function recoveryKey(database: DatabaseSync): RecoveryKey {
  createBackupTables(database)
  if (storedRecoveryKey(database) === undefined) {
    const sealed = sealSecret(database, newRecoveryKey(), 'recovery key')
    // Another process may have created it meanwhile.
    database.prepare('INSERT INTO backup_key VALUES (1, ?) ON CONFLICT DO NOTHING').run(sealed)
  }
  return openSecret(database, storedRecoveryKey(database) ?? '', 'recovery key')
}

/** Encrypts the key that an earlier version has stored. */
export function sealRecoveryKey(database: DatabaseSync): void {
  createBackupTables(database)
  if (storedRecoveryKey(database) === undefined) return
  const sealed = sealSecret(database, recoveryKey(database), 'recovery key')
  database.prepare('UPDATE backup_key SET key = ?').run(sealed)
}

/** Lists the stores outside of the home to which this region has written. */
export function writtenStores(database: DatabaseSync): string[] {
  if (!hasTable(database, 'backup_claimed')) return []
  const rows = database.prepare('SELECT store FROM backup_claimed WHERE store <> ?').all(IN_HOME)
  return rows.map(({ store }) => String(store))
}

/** Records a claim of a store as one of this region, which may then claim it again. */
export function rememberClaim(database: DatabaseSync, location: string, token: string): void {
  database.prepare('INSERT OR IGNORE INTO backup_claim VALUES (?, ?)').run(location, token)
}

/** The setting `BOREALIS_BACKUP_STORE`. @returns undefined: the home @throws UserError */
export function configuredStore(env: NodeJS.ProcessEnv = process.env): string | undefined {
  const { BOREALIS_BACKUP_STORE: location } = env
  if (location === undefined || location === '') return undefined
  try {
    checkStoreLocation(location, env)
  } catch (cause) {
    throw new UserError(`BOREALIS_BACKUP_STORE: ${messageOf(cause)}`, { cause })
  }
  return location
}

/** A part of a store that this region may write to. */
export interface OwnRepository {
  readonly repository: Repository
  readonly owner: RepositoryOwner
}

export interface BackupStoresOptions {
  readonly home: Pick<Home, 'root' | 'backups'>
  readonly database: DatabaseSync
  /** The unique part of the region's endpoint names. */
  readonly region: string
  readonly configured: string | undefined
  /** The manager that runs here, in a region with several hosts. */
  readonly manager?: { readonly machine: string; readonly barrier: Barrier } | undefined
}

export class BackupStores {
  readonly failures = new BackupFailures()
  readonly #options: BackupStoresOptions
  readonly #claimed = new Map<string, Promise<OwnRepository>>()
  /** Folders in which this host has found the region's backups. */
  readonly #present = new Set<string>()
  /** `identified`: records that belong to the current store name it. `open`: if it is configured, it is also claimed. */
  #state: 'unknown' | 'identified' | 'open' = 'unknown'
  #firstIdentification: Promise<void> | undefined
  #rules: { readonly checkedMs: number; readonly warning?: string | undefined } = {
    checkedMs: Number.NEGATIVE_INFINITY,
  }

  constructor(options: BackupStoresOptions) {
    this.#options = options
    createBackupTables(options.database)
  }

  /** The place for new snapshots, as their records name it. */
  get current(): string {
    return this.#options.configured ?? IN_HOME
  }

  /** Whether a user has chosen the place: in the home, automated snapshots would only fill the disk of the databases. */
  get isConfigured(): boolean {
    return this.#options.configured !== undefined
  }

  /** Why backups may be lost: together with the databases, or by rules of the store. undefined when there is no such risk. */
  get warning(): string | undefined {
    const { home, configured, manager } = this.#options
    if (manager !== undefined && configured === undefined) return IN_FIRST_HOME
    const isOnSameDisk = configured === undefined || (configured.startsWith('/') && isSameDisk(configured, home.root))
    if (!isOnSameDisk) return this.#rules.warning
    const place = configured ?? home.backups
    return `snapshots are in ${place}, on the same disk as the databases: set BOREALIS_BACKUP_STORE to another one (docs/operate/backups.md#the-backup-store)`
  }

  /**
   * Looks for lifecycle rules that destroy backups, once an hour. Without an answer, the last result stays.
   * @returns a warning that is new @throws StoreError
   */
  async checkRules(nowMs: number): Promise<string | undefined> {
    const { checkedMs, warning: before } = this.#rules
    if (this.isOnOtherHost(this.current) || clockDistanceMs(checkedMs, nowMs) < CHECK_RULES_MS) return undefined
    this.#rules = { checkedMs: nowMs, warning: before }
    const store = await this.open(this.current)
    const rules = (await store.harmfulRules?.()) ?? []
    const warning =
      rules.length === 0
        ? undefined
        : `lifecycle rules destroy the backups in ${store.location}: ${rules.join('; ')}. Remove them (docs/operate/backups.md#lifecycle-rules)`
    this.#rules = { checkedMs: nowMs, warning }
    return warning === before ? undefined : warning
  }

  /** Where objects wait until the configured store has them. */
  get unsentFolder(): string {
    return join(this.#options.home.backups, 'unsent')
  }

  /** Whether the objects of a record are in the home of another host. */
  isOnOtherHost(location: string): boolean {
    const { machine = FIRST_MACHINE } = this.#options.manager ?? {}
    return machine !== FIRST_MACHINE && (this.#movedTo(location) ?? location) === IN_HOME
  }

  /** Where the objects of a record are, for other processes. */
  locationOf(location: string): string {
    const now = this.#movedTo(location) ?? location
    return now === IN_HOME ? this.#options.home.backups : now
  }

  /** @param foreign the key of another region; undefined: this one's */
  keyOf(foreign: RecoveryKey | undefined): RecoveryKey {
    return foreign ?? recoveryKey(this.#options.database)
  }

  /** Encrypts and decrypts objects of this region, wherever they are. */
  repositoryIn(store: ObjectStore): Repository {
    return new Repository(store, this.#options.region, recoveryKey(this.#options.database))
  }

  /** @throws StoreError `BadLocation` for a folder that only another host has: its objects are not lost */
  async open(recorded: string): Promise<ObjectStore> {
    const { manager, region } = this.#options
    if (this.isOnOtherHost(recorded)) throw new StoreError('BadLocation', IN_FIRST_HOME)
    const location = this.#movedTo(recorded) ?? recorded
    const store = await this.#openAt(location)
    if (manager === undefined) return store
    if (location.startsWith('/') && !this.#present.has(location) && this.#hasClaimed(location)) {
      if ((await lastClaimToken(store, region)) === undefined)
        throw new StoreError(
          'BadLocation',
          `the directory ${location} of ${manager.machine} does not have the backups of this region: mount it there, or ${SHARE}`,
        )
      this.#present.add(location)
    }
    return storeWithBarrier(store, manager.barrier)
  }

  #openAt(location: string): Promise<ObjectStore> {
    const { home } = this.#options
    if (location === IN_HOME) return openStore(home.backups, { isCreated: true, freeBytesMin: FREE_BYTES_MIN })
    const isShared = location.startsWith('/') && isSameDisk(location, home.root)
    return openStore(location, isShared ? { freeBytesMin: FREE_BYTES_MIN } : {})
  }

  // -------------------------------------------------------------- moved stores

  #movedTo(location: string): string | undefined {
    if (location === this.current) return undefined
    const row = this.#options.database.prepare('SELECT moved_to FROM backup_moved WHERE store = ?').get(location)
    return row && String(row.moved_to)
  }

  /** Whether the current store is identified. Until then, a record with another location may belong to it. */
  get isIdentified(): boolean {
    return this.#state !== 'unknown'
  }

  /** Finds out whether the current store is one that the region knows by another location. @throws StoreError */
  async identify(): Promise<void> {
    if (this.isIdentified) return
    await this.#followMove()
    if (this.#state === 'unknown') this.#state = 'identified'
  }

  async #followMove(): Promise<void> {
    const { database, region } = this.#options
    const to = this.current
    if (database.prepare('SELECT 1 FROM backup_claim WHERE store <> ?').get(to) === undefined) return
    const store = await this.open(to)
    const token = await lastClaimToken(store, region)
    if (token === undefined) return
    const knownAt = (): string[] =>
      database
        .prepare('SELECT store FROM backup_claim WHERE token = ?')
        .all(token)
        .map((row) => String(row.store))
    if (knownAt().length === 0 || knownAt().includes(to)) return
    const keys = await listSnapshotKeys(store)
    const manifests = new Set(keys.filter((key) => key.region === region).map(({ id }) => id))
    // Another call may have recorded the move meanwhile.
    for (const from of knownAt()) if (from !== to) recordStoreMove(database, { from, to, token, manifests })
  }

  // -------------------------------------------------------------- ownership

  get isOpen(): boolean {
    return this.#state === 'open'
  }

  /** Opens the current store. Call it at the start, so that a copy of the home that starts later is refused. @throws StoreError */
  async openCurrent(): Promise<void> {
    await this.identify()
    if (this.isConfigured) await this.writable(this.current)
    this.#state = 'open'
  }

  /** @throws StoreError, also `Foreign` when another copy of the region uses the store */
  writable(location: string): Promise<OwnRepository> {
    const existing = this.#claimed.get(location)
    if (existing !== undefined) return existing
    const claimed = this.#claim(location)
    this.#claimed.set(location, claimed)
    claimed.catch(() => this.#claimed.delete(location))
    return claimed
  }

  #hasClaimed(location: string): boolean {
    return this.#options.database.prepare('SELECT 1 FROM backup_claimed WHERE store = ?').get(location) !== undefined
  }

  /** undefined: a release before 0.4 has claimed the store last, or none. */
  #claimantOf(location: string): unknown {
    return this.#options.database.prepare('SELECT home FROM backup_claimant WHERE store = ?').get(location)?.home
  }

  get #identity(): string {
    return JSON.stringify(identifyHome(this.#options.home.root))
  }

  /**
   * Whether records name a store that another home may still use. A copy has the tokens of its original, so it would lock that out,
   * and delete its backups. Only the configured store was chosen for this home. Several hosts share their records instead.
   */
  #isInherited(location: string): boolean {
    if (location === this.current || location === IN_HOME || this.#options.manager !== undefined) return false
    return this.#hasClaimed(location) && this.#claimantOf(location) !== this.#identity
  }

  /** Returns why this home may not change a store. Opening the current store can still make it the owner. */
  whyReadOnly(location: string): string | undefined {
    return this.#isInherited(location) ? mayBeCopy(location) : undefined
  }

  /** A home that continues with the store of an earlier release also keeps the former ones. */
  #recordClaimant(location: string): void {
    const { database, manager } = this.#options
    if (location === IN_HOME || manager !== undefined) return
    if (this.#hasClaimed(location) && this.#claimantOf(location) === undefined)
      database.prepare('INSERT OR IGNORE INTO backup_claimant SELECT store, ? FROM backup_claimed').run(this.#identity)
    database.prepare('INSERT OR REPLACE INTO backup_claimant VALUES (?, ?)').run(location, this.#identity)
  }

  async #claim(location: string): Promise<OwnRepository> {
    const { database, region } = this.#options
    // If home and store were copied, the old location is the store of the original, which must not be claimed.
    await (location === this.current && this.isIdentified ? this.#followMove() : this.identify())
    const movedTo = this.#movedTo(location)
    if (movedTo !== undefined)
      throw new StoreError('Unavailable', `the backup store ${location} has moved to ${movedTo}`)
    if (this.#isInherited(location)) throw new StoreError('Foreign', mayBeCopy(location))
    const store = await this.open(location)
    const repository = new Repository(store, region, recoveryKey(database))
    const tokens = database.prepare('SELECT token FROM backup_claim WHERE store = ?').all(location)
    const owner = await RepositoryOwner.claim(store, region, {
      knownTokens: tokens.map(({ token }) => String(token)),
      hasClaimed: this.#hasClaimed(location),
      newToken: () => randomId(TOKEN_CHARS),
      remember: (token) => rememberClaim(database, location, token),
    })
    this.#recordClaimant(location)
    database.prepare('INSERT OR IGNORE INTO backup_claimed VALUES (?)').run(location)
    database.prepare('DELETE FROM backup_claim WHERE store = ? AND token <> ?').run(location, owner.token)
    database.prepare('DELETE FROM backup_moved WHERE store = ?').run(location)
    return { repository, owner }
  }

  /** @param region the one that has created the snapshots; undefined: this one @throws StoreError */
  async readable(
    location: string,
    region = this.#options.region,
    key = recoveryKey(this.#options.database),
  ): Promise<Repository> {
    if (location !== this.current) {
      // Older stores can be read while the current one does not answer.
      this.#firstIdentification ??= this.identify().catch(() => {})
      await this.#firstIdentification
    }
    return new Repository(await this.open(location), region, key)
  }
}

/** False for a folder that does not exist. */
function isSameDisk(folder: string, root: string): boolean {
  const devices = [folder, root].map((path) => statSync(path, { throwIfNoEntry: false })?.dev)
  return devices[0] !== undefined && devices[0] === devices[1]
}
