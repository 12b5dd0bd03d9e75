/**
 * A volume that is used while it is being restored. A chunk of blocks is copied from the backup store when one of its blocks is
 * needed, and all others in the background.
 *
 * Which chunks are complete is in the registry. A chunk may only be changed after that is recorded there: otherwise, a restart would
 * copy it again and undo the change.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { VolumeError } from '../../protocol/errors.ts'
import { type BlockNumber, blockNumber, type Lsn } from '../../protocol/lsn.ts'
import type { Change } from '../../volume/records/change.ts'
import { untilAnswered } from '../../volume/registry/registry-absence.ts'
import type { Volumes } from '../../volume/volumes.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import { Repository } from '../repository/repository.ts'
import { openStore } from '../repository/store-location.ts'
import type { ObjectStore } from '../stores/object-store.ts'
import { StoreError } from '../stores/store-error.ts'
import {
  checkRestoreEpoch,
  chunkNumberOf,
  formatRestoreState,
  hasBit,
  listRestoredChunks,
  parseRestoreState,
  type RestoreOrigin,
  type RestoreState,
} from './restore-state.ts'
import { decodeChunk } from './snapshot-contents.ts'

interface MissingChunk {
  /** The chunk's bit in `RestoreState.complete`. */
  readonly bit: number
  readonly id: string
  /** The chunk's first block in the volume. */
  readonly first: number
  /** Whether the chunk's blocks are in the volume, and can be read. */
  isWritten: boolean
  writing: Promise<void> | undefined
}

/** Chunks in memory at one time. */
const FETCHES_MAX = 4
/** Larger transactions would delay other volumes on the same nodes. */
const TRANSACTION_BYTES = 1 << 20
const RETRY_MS = 1000
/** An engine that starts needs many chunks. Copying others at the same time would take processor time from it. */
const QUIET_MS = 1000
/** The time after which copying continues even if the engine still needs chunks. */
const QUIET_MS_MAX = 20_000
const QUIET_CHECK_MS = 100
const COLLECT_PAUSE_MS = 50
/** A reader that has opened a view must find later ones in the list, or it tries again. */
const RECENT_MAX = 64

/** A volume that is being restored, as a block device for file systems. */
export class RestoringVolume {
  readonly readOnly = false
  readonly blockBytes: number
  readonly blocksPerGroup: number
  readonly #volumes: Volumes
  readonly #writer: VolumeWriter
  readonly #repository: Repository
  #state: RestoreState
  /** Missing chunks by number. The numbers of each group follow those of the group before. */
  readonly #missing = new Map<number, MissingChunk>()
  #fetching = 0
  readonly #waiting: (() => void)[] = []
  #saving: Promise<void> = Promise.resolve()
  #nextSave: Promise<void> | undefined
  /** When a chunk was last needed before it was copied. */
  #neededAtMs = performance.now()
  #isStopped = false

  private constructor(volumes: Volumes, writer: VolumeWriter, repository: Repository, state: RestoreState) {
    this.blockBytes = state.contents.blockBytes
    this.blocksPerGroup = state.contents.blocksPerGroup
    this.#volumes = volumes
    this.#writer = writer
    this.#repository = repository
    this.#state = state
  }

  /** Begins to restore an empty volume. From now on, it can only be used through this class. */
  static async begin(
    volumes: Volumes,
    writer: VolumeWriter,
    repository: Repository,
    origin: RestoreOrigin,
  ): Promise<RestoringVolume> {
    const { volume, epoch } = writer.volume
    const state = { ...origin, epoch, complete: new Uint8Array(), recent: [], olderLsn: writer.vdl }
    await volumes.changeRestoreState(volume, (json) => {
      checkRestoreEpoch(json, epoch)
      return formatRestoreState(state)
    })
    return RestoringVolume.#load(volumes, writer, repository, state)
  }

  /** @returns undefined for a volume that is complete @throws StoreError, VolumeError `Fenced` */
  static async resume(
    volumes: Volumes,
    writer: VolumeWriter,
    open: (location: string) => Promise<ObjectStore> = openStore,
  ): Promise<RestoringVolume | undefined> {
    const { volume, epoch } = writer.volume
    let state: RestoreState | undefined
    // From now on, earlier writers cannot change the state.
    await volumes.changeRestoreState(volume, (json) => {
      checkRestoreEpoch(json, epoch)
      state = json === undefined ? undefined : { ...parseRestoreState(json), epoch }
      return state === undefined ? null : formatRestoreState(state)
    })
    if (state === undefined) return undefined
    const repository = new Repository(await open(state.location), state.region, state.key)
    return RestoringVolume.#load(volumes, writer, repository, state)
  }

  static async #load(
    volumes: Volumes,
    writer: VolumeWriter,
    repository: Repository,
    state: RestoreState,
  ): Promise<RestoringVolume> {
    const chunks = await listRestoredChunks(repository, state.contents)
    const complete = new Uint8Array(Math.ceil(chunks.length / 8))
    complete.set(state.complete)
    const volume = new RestoringVolume(volumes, writer, repository, { ...state, complete })
    for (const [bit, { number, id, first }] of chunks.entries())
      if (!hasBit(complete, bit)) volume.#missing.set(number, { bit, id, first, isWritten: false, writing: undefined })
    return volume
  }

  // -------------------------------------------------------------- chunks

  #numberOf(block: number): number {
    return chunkNumberOf(this.#state.contents, block)
  }

  /** The chunks with these blocks that are not complete. */
  #missingIn(first: number, count: number): MissingChunk[] {
    const [from, to] = [this.#numberOf(first), this.#numberOf(first + count - 1)]
    if (to - from > this.#missing.size)
      return [...this.#missing].filter(([number]) => number >= from && number <= to).map(([, chunk]) => chunk)
    const found: MissingChunk[] = []
    for (let number = from; number <= to; number++) {
      const chunk = this.#missing.get(number)
      if (chunk !== undefined) found.push(chunk)
    }
    return found
  }

  #writeNeeded(chunk: MissingChunk): Promise<void> {
    this.#neededAtMs = performance.now()
    return this.#write(chunk)
  }

  #write(chunk: MissingChunk): Promise<void> {
    chunk.writing ??= this.#fetchAndWrite(chunk).catch((error: unknown) => {
      chunk.writing = undefined
      throw error
    })
    return chunk.writing
  }

  async #fetchAndWrite(chunk: MissingChunk): Promise<void> {
    while (this.#fetching >= FETCHES_MAX) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#fetching++
    try {
      const blocks = decodeChunk(await this.#fetch(chunk.id), this.blockBytes)
      const count = Math.max(1, Math.floor(TRANSACTION_BYTES / this.blockBytes))
      for (let i = 0; i < blocks.length; i += count) {
        const part = blocks.slice(i, i + count)
        await this.#writer.write(part.map(({ block, bytes }) => ({ block: blockNumber(chunk.first + block), bytes })))
      }
      chunk.isWritten = true
    } finally {
      this.#fetching--
      this.#waiting.shift()?.()
    }
  }

  /** Operations wait while the store does not answer, as they do without a write quorum. */
  async #fetch(id: string): Promise<Uint8Array> {
    for (;;) {
      try {
        return await this.#repository.readContent(id)
      } catch (error) {
        if (!(error instanceof StoreError) || !error.retryable) throw error
        if (this.#writer.state !== 'open') throw new VolumeError('Closed', 'the volume was closed', { cause: error })
        await pause(RETRY_MS)
      }
    }
  }

  /** Resolves when the registry knows that all written chunks are complete. One change is for all that wait. */
  #save(): Promise<void> {
    this.#nextSave ??= this.#saving
      .catch(() => {})
      .then(() => {
        this.#nextSave = undefined
        this.#saving = this.#saveWritten()
        return this.#saving
      })
    return this.#nextSave
  }

  async #saveWritten(): Promise<void> {
    const written = [...this.#missing].filter(([, { isWritten }]) => isWritten)
    if (written.length === 0) return
    const lsn = await this.#writer.sync()
    const complete = this.#state.complete.slice()
    const chunks = written.map(([, { bit }]) => bit)
    for (const bit of chunks) complete[bit >> 3]! |= 1 << (bit & 7)
    const recent = [...this.#state.recent, { lsn, chunks }]
    const older = recent.splice(0, recent.length - RECENT_MAX).at(-1)
    this.#state = { ...this.#state, complete, recent, olderLsn: older?.lsn ?? this.#state.olderLsn }
    await this.#record(formatRestoreState(this.#state))
    for (const [number] of written) this.#missing.delete(number)
  }

  /** Waits while the registry is away. @throws VolumeError `Fenced` */
  async #record(state: string | null): Promise<void> {
    const { volume, epoch } = this.#writer.volume
    const record = () =>
      this.#volumes.changeRestoreState(volume, (json) => {
        checkRestoreEpoch(json, epoch)
        return state
      })
    await untilAnswered(record, pause, () => !this.#isStopped && this.#writer.state === 'open')
  }

  async #complete(chunks: readonly MissingChunk[]): Promise<void> {
    await Promise.all(chunks.map((chunk) => this.#write(chunk)))
    await this.#save()
  }

  async #untilQuiet(): Promise<void> {
    for (const endMs = performance.now() + QUIET_MS_MAX; !this.#isStopped; await pause(QUIET_CHECK_MS)) {
      const now = performance.now()
      if (now - this.#neededAtMs > QUIET_MS || now > endMs) return
    }
  }

  /**
   * Copies the remaining chunks in the background, when the engine has started. What fails is reported once, and tried again.
   */
  async run(onError: (what: string, error: unknown) => void): Promise<void> {
    await this.#untilQuiet()
    for (let reported = ''; !this.#isStopped && this.#writer.state === 'open'; await pause(RETRY_MS)) {
      try {
        return await this.copyAll()
      } catch (error) {
        const message = String(error)
        if (message !== reported && this.#writer.state === 'open') onError('restoring the volume', error)
        reported = message
      }
    }
  }

  /** Resolves when the volume no longer needs the backup store, or when it was stopped. @throws StoreError, VolumeError */
  async copyAll(): Promise<void> {
    while (this.#missing.size > 0) {
      if (this.#isStopped) return
      await this.#complete([...this.#missing.values()].slice(0, FETCHES_MAX))
    }
    const { volume } = this.#writer.volume
    // Earlier states are incomplete, so they must not be read.
    const end = await this.#writer.sync()
    while ((await this.#volumes.collect(volume, end)) < end) {
      if (this.#isStopped) return
      await pause(COLLECT_PAUSE_MS)
    }
    await this.#record(null)
  }

  stop(): void {
    this.#isStopped = true
  }

  // -------------------------------------------------------------- the block device

  readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): T | Promise<T> {
    const chunk = this.#missing.size === 0 ? undefined : this.#missing.get(this.#numberOf(block))
    if (chunk === undefined || chunk.isWritten) return this.#writer.readInPlace(block, take)
    return this.#writeNeeded(chunk).then(() => this.#writer.readInPlace(block, take))
  }

  readRun(
    first: BlockNumber,
    count: number,
    take: (bytes: Uint8Array, index: number) => void,
  ): Promise<void> | undefined {
    const chunks = this.#missing.size === 0 ? [] : this.#missingIn(first, count).filter(({ isWritten }) => !isWritten)
    if (chunks.length === 0) return this.#writer.readRun(first, count, take)
    return Promise.all(chunks.map((chunk) => this.#writeNeeded(chunk))).then(() =>
      this.#writer.readRun(first, count, take),
    )
  }

  prefetch(first: BlockNumber, count: number): void {
    if (this.#missing.size === 0) this.#writer.prefetch(first, count)
  }

  loadForDeltas(first: BlockNumber, count: number): Promise<void> | undefined {
    const isWritten = this.#missing.size === 0 || this.#missingIn(first, count).every((chunk) => chunk.isWritten)
    return isWritten ? this.#writer.loadForDeltas(first, count) : undefined
  }

  fetchAhead(blocks: Iterable<number>): void {
    if (this.#missing.size === 0) return
    for (const number of new Set(Array.from(blocks, (block) => this.#numberOf(block)))) {
      const chunk = this.#missing.get(number)
      // The read that needs it tries again.
      if (chunk !== undefined) this.#write(chunk).catch(() => {})
    }
  }

  append(changes: readonly Change[]): Lsn | Promise<void> {
    if (this.#missing.size > 0) {
      const chunks = changes.flatMap((change) =>
        'trim' in change ? this.#missingIn(change.trim, change.count) : this.#missingIn(change.block, 1),
      )
      if (chunks.length > 0) {
        this.#neededAtMs = performance.now()
        return this.#complete(chunks)
      }
    }
    return this.#writer.append(changes)
  }

  sync(): Promise<Lsn> {
    return this.#writer.sync()
  }

  /** A copy of the newest content. */
  async read(block: BlockNumber): Promise<Uint8Array> {
    return this.readInPlace(block, (bytes) => bytes.slice())
  }

  /** Appends changes, and waits first if `append` cannot take them yet. */
  async write(changes: readonly Change[]): Promise<Lsn> {
    let appended = this.append(changes)
    for (; appended instanceof Promise; appended = this.append(changes)) await appended
    return appended
  }
}
