/**
 * The limit for all temporary files of an instance. They are on a disk that the storage nodes use as well, which one query could
 * fill otherwise.
 */
import type { EngineEvents, EngineInstance } from '../interface/database-engine.ts'

const MIB = 1 << 20
/** The share of the free disk that the temporary files of one instance may use. */
const SHARE = 0.5
/** Small sorts still work on a disk that is nearly full. */
const LIMIT_BYTES_MIN = 64 * MIB
/** Users are warned once when the files reach this share of the limit. */
const WARN_SHARE = 0.7

/** The files are only looked at after the free space has fallen by this: looking at them takes milliseconds, and requests. */
const UNNOTICED_BYTES = 32 * MIB

/** A session that still has its files this long after its statement was canceled is terminated. */
const CANCEL_MS_MAX = 5000

export interface TemporaryFiles {
  /** Sizes by the process or session that has written them. */
  readonly bytes: ReadonlyMap<number, number>
  /** The free space on the disk of these files. */
  readonly freeBytes: number
}

export interface TemporaryUsage {
  readonly usedBytes: number
  readonly limitBytes: number
  readonly level: 'fine' | 'large' | 'too-large'
  /** The process or session that has written most. */
  readonly largest: { readonly owner: number; readonly bytes: number } | null
}

/** @param reservedBytes free space that the files must leave */
export function checkUsage({ bytes, freeBytes }: TemporaryFiles, reservedBytes: number): TemporaryUsage {
  let usedBytes = 0
  let largest: TemporaryUsage['largest'] = null
  for (const [owner, used] of bytes) {
    usedBytes += used
    if (largest === null || used > largest.bytes) largest = { owner, bytes: used }
  }
  // What they use already counts as free.
  const availableBytes = freeBytes + usedBytes - reservedBytes
  const limitBytes = Math.max(Math.floor(availableBytes * SHARE), LIMIT_BYTES_MIN)
  const level = usedBytes > limitBytes ? 'too-large' : usedBytes > limitBytes * WARN_SHARE ? 'large' : 'fine'
  return { usedBytes, limitBytes, level, largest }
}

const mebibytes = (bytes: number): string => `${Math.floor(bytes / MIB)} MiB`

export interface LimitedFiles extends Pick<EngineInstance, 'name' | 'reservedDiskBytes'> {
  measure(): Promise<TemporaryFiles['bytes']>
  /** Cancels the statement of a process or session, or terminates it. */
  end(owner: number, how: 'cancel' | 'terminate'): Promise<unknown>
}

/** Warns when the files of an engine are large, and ends the statement that has written most when they exceed the limit. */
export class TemporaryFileLimit {
  readonly #files: LimitedFiles
  readonly #events: Pick<EngineEvents, 'onLimit'>
  /** Free space when the files were last looked at; infinite while they are large, so that they are looked at each time. */
  #freeBytes = 0
  #isWarned = false
  #canceled: { readonly owner: number; readonly atMs: number } | undefined

  constructor(files: LimitedFiles, events: Pick<EngineEvents, 'onLimit'>) {
    this.#files = files
    this.#events = events
  }

  /** @param freeBytes on the disk of the files */
  async check(freeBytes: number): Promise<void> {
    if (freeBytes > this.#freeBytes - UNNOTICED_BYTES) {
      this.#freeBytes = Math.max(freeBytes, this.#freeBytes)
      return
    }
    const { name: instance, reservedDiskBytes } = this.#files
    const usage = checkUsage({ bytes: await this.#files.measure(), freeBytes }, reservedDiskBytes)
    const { level, usedBytes, limitBytes } = usage
    this.#freeBytes = level === 'fine' ? freeBytes : Number.POSITIVE_INFINITY
    if (level === 'large' && !this.#isWarned)
      this.#events.onLimit('temporaryFilesLarge', {
        instance,
        size: mebibytes(usedBytes),
        limit: mebibytes(limitBytes),
      })
    this.#isWarned = level !== 'fine'
    if (level === 'too-large') await this.#endLargest(usage)
  }

  async #endLargest({ largest, limitBytes }: TemporaryUsage): Promise<void> {
    if (largest === null || largest.owner === 0) return
    const { owner, bytes } = largest
    const isCanceled = this.#canceled?.owner === owner
    if (isCanceled && performance.now() - (this.#canceled?.atMs ?? 0) < CANCEL_MS_MAX) return
    this.#canceled = { owner, atMs: performance.now() }
    await this.#files.end(owner, isCanceled ? 'terminate' : 'cancel')
    const details = {
      instance: this.#files.name,
      limit: mebibytes(limitBytes),
      pid: `${owner}`,
      size: mebibytes(bytes),
    }
    this.#events.onLimit('temporaryFilesLimited', details)
  }
}
