/**
 * Keeps the active manager's database and files in etcd (docs/spec/managers.md). The manager commits locally, as a single host
 * does, and the barrier stores everything that has changed since the last one.
 */
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as pause } from 'node:timers/promises'
import type { Barrier } from '../../system/barrier.ts'
import type { EtcdClient } from '../../system/etcd/etcd-client.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { ChangeRecorder, type Changes } from './change-recorder.ts'
import { type Leadership, NEVER_ELECTED } from './leadership.ts'
import { type ManagerHome, readManagerFiles } from './manager-files.ts'
import { type StateImage, writeState } from './state-image.ts'
import { replaceState, StoredState, type Transact, uploadImage } from './stored-state.ts'

/** A new image replaces the changesets at any of these limits. */
export interface CompactionLimits {
  readonly changesets: number
  readonly bytes: number
  /** The age of the first changeset. Until then, etcd has the material of keys that were destroyed. */
  readonly ageMs: number
}

/** The next manager needs about 0.1 s for that many changesets. */
const COMPACTION: CompactionLimits = { changesets: 2000, bytes: 4 << 20, ageMs: 3_600_000 }

/** Changes without an effect, such as events, are stored after this time. */
const STORE_MS = 200

/**
 * Copies the state of a single host into etcd. Nothing may change the database from then on, except the active manager. The call
 * can be repeated until a manager was elected.
 * @throws UserError afterwards
 */
export async function fillEtcd(etcd: EtcdClient, home: ManagerHome): Promise<void> {
  const database = new DatabaseSync(home.control, { readOnly: true })
  let image: StateImage
  try {
    image = { database: database.serialize(), files: readManagerFiles(home) }
  } finally {
    database.close()
  }
  await replaceState(async ({ apply }) => {
    const result = await etcd.txn({ when: [NEVER_ELECTED], apply })
    if (result.outcome !== 'applied') throw new UserError('etcd has the state of a region with several hosts already')
    return result
  }, image)
}

interface Backlog {
  readonly changesets: number
  readonly bytes: number
  readonly sinceMs: number
}

const NO_BACKLOG: Backlog = { changesets: 0, bytes: 0, sinceMs: Number.POSITIVE_INFINITY }

const withChangeset = ({ changesets, bytes, sinceMs }: Backlog, { length }: Uint8Array): Backlog => ({
  changesets: changesets + 1,
  bytes: bytes + length,
  sinceMs: Math.min(sinceMs, performance.now()),
})

interface Recording {
  readonly database: DatabaseSync
  readonly recorder: ChangeRecorder
  readonly timer: NodeJS.Timeout
}

export class ControlReplica {
  readonly machine: string
  readonly #leadership: Leadership
  readonly #home: ManagerHome
  readonly #stored: StoredState
  readonly #limits: CompactionLimits
  #recording: Recording | undefined
  /** The changesets since the last image was taken. */
  #backlog: Backlog
  /** The last round of storing. Each begins when the one before it has ended. */
  #round: Promise<void> = Promise.resolve()
  /** Whether that round has not taken its changes yet, so that more callers can share it. */
  #isRoundWaiting = false
  /** Whether a barrier waits for the next round. */
  #isAwaited = false
  #compaction: Promise<void> | undefined

  private constructor(
    leadership: Leadership,
    home: ManagerHome,
    stored: StoredState,
    backlog: Backlog,
    limits: CompactionLimits,
  ) {
    this.machine = leadership.machine
    this.#leadership = leadership
    this.#home = home
    this.#stored = stored
    this.#backlog = backlog
    this.#limits = limits
  }

  /**
   * Replaces the database and the files in a home by those in etcd. No process may have the database open.
   * @throws UserError when etcd does not have them; LeadershipLost; EtcdError
   */
  static async restore(leadership: Leadership, home: ManagerHome, limits = COMPACTION): Promise<ControlReplica> {
    const reading = StoredState.read(leadership.etcd, (each) => leadership.txn(each))
    // If another manager has taken over meanwhile, that is why keys are missing.
    await reading.catch(() => {})
    await leadership.confirm()
    const { stored, image, changesets } = await reading
    writeState(home, image, changesets)
    return new ControlReplica(leadership, home, stored, changesets.reduce(withChangeset, NO_BACKLOG), limits)
  }

  /** Records all changes from now on. Call it as soon as the restored database is open, before anything is written. */
  follow(database: DatabaseSync): void {
    // Images contain free pages, which would keep deleted secrets.
    database.exec('PRAGMA secure_delete = ON')
    const recorder = new ChangeRecorder(database, () => readManagerFiles(this.#home))
    const timer = setInterval(() => void this.#nextRound().catch(() => {}), STORE_MS).unref()
    this.#recording = { database, recorder, timer }
  }

  /** Asks etcd even if nothing has changed: a clock does not notice that its machine was suspended. */
  readonly barrier: Barrier = () => {
    this.#isAwaited = true
    return this.#nextRound()
  }

  #nextRound(): Promise<void> {
    if (this.#isRoundWaiting) return this.#round
    this.#isRoundWaiting = true
    this.#round = this.#round.then(() => this.#store().catch((error: unknown) => this.#fail(error)))
    return this.#round
  }

  async #store(): Promise<void> {
    while (this.#recording?.database.isTransaction) await pause(1)
    const isAwaited = this.#isAwaited
    this.#isRoundWaiting = false
    this.#isAwaited = false
    const recorder = this.#recording?.recorder
    const changes: Changes = recorder?.take() ?? { is: 'none' }
    if (changes.is === 'image') {
      this.#backlog = NO_BACKLOG
      await this.#compaction
      return this.#storeImage(changes.image)
    }
    if (changes.is === 'rows') this.#backlog = withChangeset(this.#backlog, changes.changeset)
    const image = this.#isCompactionDue() ? recorder?.image() : undefined
    if (changes.is === 'rows') await this.#stored.append(changes.changeset)
    else if (isAwaited) await this.#leadership.confirm()
    if (image !== undefined) this.#compact(image)
  }

  #isCompactionDue(): boolean {
    const [backlog, limits] = [this.#backlog, this.#limits]
    return (
      this.#compaction === undefined &&
      (backlog.changesets >= limits.changesets ||
        backlog.bytes >= limits.bytes ||
        performance.now() - backlog.sinceMs >= limits.ageMs)
    )
  }

  /** Barriers do not wait for this image, because the changesets have the same content. */
  #compact(image: StateImage): void {
    this.#backlog = NO_BACKLOG
    this.#compaction = this.#storeImage(image).then(
      () => {
        this.#compaction = undefined
      },
      (error: unknown) => this.#fail(error),
    )
    this.#compaction.catch(() => {})
  }

  /** @param image has all changesets that are stored now */
  async #storeImage(image: StateImage): Promise<void> {
    const imageAt = this.#stored.last
    const transact: Transact = (each) => this.#leadership.txn(each)
    await this.#stored.useImage(await uploadImage(transact, image), imageAt)
  }

  /** Changes that were taken cannot be stored later. The next manager continues without them; they had no effect. */
  #fail(error: unknown): never {
    this.#leadership.abandon(`its decisions cannot be stored in etcd: ${messageOf(error)}`)
    throw error
  }

  /** Stores the last changes, if that is still possible. Call it before the database is closed. */
  async close(): Promise<void> {
    await this.#nextRound().catch(() => {})
    clearInterval(this.#recording?.timer)
    this.#recording?.recorder.close()
    this.#recording = undefined
    await this.#compaction?.catch(() => {})
  }
}
