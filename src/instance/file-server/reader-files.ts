/**
 * The files of a reader: a view of the volume at the durable point at which the reader started, and an overlay of what its
 * engine has written since, in a scratch file on the local disk. Opening them takes constant time, whatever the size of the
 * volume. The overlay never reaches the volume, and the view does not show later changes of the volume: the engine receives
 * them from the writer.
 *
 * The engine also writes the pages that it replays, so the overlay grows. When it reaches its limit (`overlay-limit.ts`), the
 * reader is restarted with a view at the current durable point. It is unavailable for some seconds and loses its sessions; if
 * possible, the control plane waits until there are none.
 */

import { readdirSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { RestoringView } from '../../backup/snapshots/restoring-view.ts'
import { StoreError } from '../../backup/stores/store-error.ts'
import { FileSystem } from '../../filesystem/file-system.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { LeaseTerms } from '../../protocol/lease-terms.ts'
import { blockNumber, type Lsn, lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { OverlayStore } from '../../volume/reading/overlay-store.ts'
import { type LeaseHolder, readerLease, type StorageLease } from '../../volume/reading/storage-lease.ts'
import type { BlockView } from '../../volume/reading/volume-view.ts'
import { isAnsweredSoon } from '../../volume/registry/registry-absence.ts'
import { findDatabase } from '../files/history-files.ts'
import { localClock } from '../files/local-clock.ts'
import { FILES_LEFT_FORMAT, type FilesLeft } from '../files/volume-files.ts'
import type { RebuildWhen } from '../messages/server-report.ts'
import { LocalCacheFile } from './cache-file.ts'
import { EngineFiles } from './engine-files.ts'
import { overlayLevel, overlayLimit } from './overlay-limit.ts'
import type { OverlayFiles } from './promotion/carry-over.ts'
import { readAhead, readAheadBytesMax } from './read-ahead.ts'
import { type ReadBlocks, ReadCache } from './read-cache.ts'
import { readerDevice } from './reader-device.ts'
import type { ServedFiles, ServedVolume } from './served-files.ts'
import { UsedBytes } from './used-bytes.ts'

/** The pause between attempts to open a volume that has no database yet, or whose nodes do not answer. */
const OPEN_RETRY_MS = 250
/** The pause grows with the wait up to this time, as each attempt takes CPU time from the writer that is awaited. */
const OPEN_RETRY_MS_MAX = 1000
/** The wait for a writer's first checkpoint (`PromotionRules.recoveringBytes`), after which serving reads matters more. */
const CHECKPOINT_MS_MAX = 300_000
/** The wait ends sooner if nothing is written for about the time that a reader needs to replay the log itself. */
const silentMsMax = (logBytes: number): number => Math.min(Math.max(10_000, (logBytes / 2 ** 20) * 600), 90_000)
/** The pause between attempts to read a block that no copy returns. */
const READ_RETRY_MS = 100
/** The interval between checks, in which an engine cannot write more than the disk's reserve. */
const DISK_CHECK_MS = 2000
/** Compared with the cache of a writer: a reader only needs blocks until they are replayed. */
const CACHE_SHARE = 0.25

const isRetryable = (error: unknown): boolean =>
  (error instanceof VolumeError || error instanceof StoreError) && error.retryable

/** The LSN of the previous file server's view. */
function readPointOf(left: FilesLeft | undefined): Lsn | undefined {
  if (left === undefined) return undefined
  if (left.readPoint === undefined)
    throw new Error('the previous file server served a writer, or a reader of a cluster that was being restored')
  return lsn(left.readPoint)
}

/** `isComplete` is only defined for a volume that was being restored when the view was opened. */
type ReaderView = BlockView & { readonly isComplete?: boolean }

/** @returns undefined for a volume that is complete */
async function openRestoring({ fleet: { volumes }, volume }: ServedVolume): Promise<RestoringView | undefined> {
  if ((await volumes.restoreState(volume)) === undefined) return undefined
  // Most instances do not need these modules.
  const { RestoringView } = await import('../../backup/snapshots/restoring-view.ts')
  return RestoringView.open(volumes, volume)
}

/**
 * Opens a view of the volume; retries while the volume contains no database or is being recovered, and while its nodes do not answer.
 * @throws VolumeError `NotFound`, `ReadPointTooOld`, `Closed` when the instance is stopping
 */
async function openView(served: ServedVolume): Promise<ReaderView> {
  const { fleet, volume, readPoint, rules, left, isWanted } = served
  const at = readPointOf(left) ?? readPoint
  const startedMs = performance.now()
  let written = { lsn: ZERO_LSN, atMs: startedMs }
  for (;;) {
    const pauseMs = Math.min(Math.max(OPEN_RETRY_MS, (performance.now() - startedMs) / 20), OPEN_RETRY_MS_MAX)
    try {
      const restoring = at === undefined ? await openRestoring(served) : undefined
      const view = restoring ?? (await fleet.volumes.view(volume, at, { isFixed: true }))
      const files = await findDatabase(view, rules)
      if (files !== undefined) {
        const mayWait = at === undefined && restoring === undefined
        const logBytes = (mayWait && (await rules.promotion?.recoveringBytes(files))) || 0
        const nowMs = performance.now()
        if (view.readPoint > written.lsn) written = { lsn: view.readPoint, atMs: nowMs }
        const isLate = nowMs - written.atMs >= silentMsMax(logBytes) || nowMs - startedMs >= CHECKPOINT_MS_MAX
        if (logBytes === 0 || isLate) return view
        served.onStorageResponse?.(pauseMs)
      }
      await view.close()
    } catch (error) {
      if (!isRetryable(error)) throw error
    }
    if (!isWanted()) throw new VolumeError('Closed', 'the volume is no longer needed')
    await pause(pauseMs)
  }
}

/** Retries reads after temporary errors, so that the engine waits. It would end if it got an error. */
class RetriedReads {
  /** How many reads are being retried. */
  waiting = 0

  async retry(read: () => Promise<void>, isOpen: () => boolean): Promise<void> {
    this.waiting++
    try {
      for (;;) {
        await pause(READ_RETRY_MS)
        try {
          return await read()
        } catch (error) {
          if (!isRetryable(error) || !isOpen()) throw error
        }
      }
    } finally {
      this.waiting--
    }
  }
}

/** Keeps the scratch file within the reader's share of the local disk. */
class OverlayBudget {
  readonly #store: OverlayStore
  readonly #folder: string
  readonly #bytesMax: number
  readonly #timer: NodeJS.Timeout
  #limitBytes: number

  /** @param folder the instance's folder, next to those of other instances @param bytesMax an upper limit for any disk */
  constructor(store: OverlayStore, folder: string, bytesMax: number) {
    this.#store = store
    this.#folder = folder
    this.#bytesMax = bytesMax
    this.#limitBytes = bytesMax
    this.#update()
    this.#timer = setInterval(() => {
      try {
        this.#update()
      } catch {
        // The limit stays unchanged: the engine must not end because of a temporary disk error.
      }
    }, DISK_CHECK_MS).unref()
  }

  #update(): void {
    const { bavail, bsize } = statfsSync(this.#folder)
    const instances = readdirSync(dirname(this.#folder)).length
    const disk = { usedBytes: this.#store.bytes, freeBytes: bavail * bsize, instances }
    this.#limitBytes = Math.min(overlayLimit(disk), this.#bytesMax)
    this.#store.limit(this.#limitBytes)
  }

  get level() {
    return overlayLevel(this.#store.bytes, this.#limitBytes)
  }

  stop(): void {
    clearInterval(this.#timer)
  }
}

interface Parts {
  readonly served: ServedVolume
  readonly view: ReaderView
  readonly system: FileSystem
  readonly store: OverlayStore
  readonly reads: RetriedReads
  readonly cache: ReadCache
  readonly cacheFile: LocalCacheFile
}

class ReaderFiles implements ServedFiles {
  readonly files: EngineFiles
  readonly #parts: Parts
  readonly #budget: OverlayBudget
  readonly #usedBytes: UsedBytes

  constructor(parts: Parts) {
    const { served, store, system } = parts
    this.#parts = parts
    this.#budget = new OverlayBudget(store, served.folder, served.scratch.bytesMax)
    this.files = new EngineFiles(system, served.rules)
    this.#usedBytes = new UsedBytes(() => system.usedBytes())
  }

  /** A reader makes nothing durable, but pending retries show that the storage does not answer. */
  get durability() {
    return { unackedBytes: this.#parts.reads.waiting, vdl: this.#parts.view.readPoint }
  }

  get figures() {
    const { record, readPoint } = this.#parts.view
    return { epoch: record.epoch, vdl: readPoint, bytesUsed: this.#usedBytes.update(performance.now()) }
  }

  get overlay(): OverlayFiles | undefined {
    const { view, system, store } = this.#parts
    if (view.isComplete !== undefined) return undefined
    return {
      files: system,
      isWritten(file, offset, length) {
        for (const { place, count } of system.blocksOf(file, offset, length))
          for (let i = 0; i < count; i++) if (store.has(blockNumber(place + i))) return true
        return false
      },
    }
  }

  get overlayBytes(): number {
    return this.#parts.store.bytes
  }

  get #isOpen(): boolean {
    return this.#parts.view.state === 'open'
  }

  /** Whether all data has been restored. The reader still needs the backup store until it restarts. */
  get #isRestored(): boolean {
    return this.#parts.view.isComplete === true
  }

  get rebuild(): string | null {
    if (!this.#isOpen)
      return 'it did not reach the registry for more than a minute, and its view of the volume has expired'
    if (this.#isRestored) return 'all data of the restored cluster is in its volume now'
    return this.#budget.level === 'ample' ? null : 'its share of the local disk is nearly used up'
  }

  get rebuildWhen(): RebuildWhen {
    if (!this.#isOpen) return 'at-once'
    return this.#budget.level === 'full' || this.#isRestored ? 'in-turn' : 'without-sessions'
  }

  createLease(holder: LeaseHolder, terms: LeaseTerms): Promise<StorageLease> {
    const { served, view } = this.#parts
    return readerLease(served.fleet.dependencies, served.volume, view.readPoint, holder, terms)
  }

  get readAheadBytes(): number {
    return readAheadBytesMax(this.#parts.served.cacheBytes * CACHE_SHARE, this.#parts.cacheFile)
  }

  readAhead(): void {
    const { served, system, cache } = this.#parts
    readAhead(served, { stored: system, shown: this.files, cache, bytesMax: this.readAheadBytes })
  }

  limitCache(bytesMax: number): void {
    this.#parts.cache.limit(bytesMax * CACHE_SHARE)
  }

  async sync(): Promise<void> {}

  /** Does not wait for a registry that is away: the lease expires by itself. */
  async close(): Promise<void> {
    this.#budget.stop()
    await Promise.all([isAnsweredSoon(this.#parts.view.close(), pause), this.#parts.cacheFile.close()])
  }

  /** Does not close the view: its lease must last until the next file server has its own. */
  leave(): FilesLeft {
    const { system, store, view } = this.#parts
    return {
      format: FILES_LEFT_FORMAT,
      openOrphans: system.openOrphans,
      scratch: store.save(),
      // The volume does not have all blocks at this LSN.
      ...(view.isComplete === undefined ? { readPoint: view.readPoint } : {}),
    }
  }
}

async function attach(view: ReaderView, served: ServedVolume): Promise<ReaderFiles> {
  const { scratch, left, cacheBytes, scanBytesMax } = served
  const { blockBytes } = view.record
  const store = new OverlayStore(scratch.file, blockBytes, scratch.bytesMax, scratch.cipher)
  if (left !== undefined) store.load(left.scratch)
  const reads = new RetriedReads()
  const at = view.readPoint
  const readBlocks: ReadBlocks = (first, count, take) => {
    const read = () => view.readRun(first, count, take, at)
    return read().catch((error: unknown) => {
      // Longer runs are read again as single blocks.
      if (!isRetryable(error) || count > 1) throw error
      return reads.retry(read, () => view.state === 'open')
    })
  }
  const cacheFile = new LocalCacheFile(served)
  const cache = new ReadCache(blockBytes, cacheBytes * CACHE_SHARE, readBlocks, scanBytesMax, cacheFile)
  const system = await FileSystem.attach(readerDevice(view, store, cache), {
    now: localClock,
    stillOpen: left?.openOrphans ?? [],
  })
  return new ReaderFiles({ served, view, system, store, reads, cache, cacheFile })
}

/** @throws VolumeError as `openView` does; FsError when the files cannot be read */
export async function openReader(served: ServedVolume): Promise<ServedFiles> {
  const view = await openView(served)
  // In the background, for times without the registry. A read loads a group that is missing.
  view.loadGroups().catch(() => {})
  try {
    return await attach(view, served)
  } catch (error) {
    await view.close()
    throw error
  }
}
