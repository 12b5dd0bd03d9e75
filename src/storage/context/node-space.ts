/**
 * Free space on a node's disk, checked ten times a second: appends are refused before the disk is completely full, and
 * accepted again when there is space.
 *
 * A volume that is being opened may use half of the reserve: without recovery, its data could not be accessed, not even to
 * delete some of it.
 */
import type { SpaceLevel } from '../../protocol/calls.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Disk } from '../disk/disk.ts'
import type { NodeOptions } from './node-options.ts'
import { spaceLevel } from './space-level.ts'

const CHECK_MS = 100
/**
 * The share of the reserve that each opening may log: 32 MiB. An engine that was short of space replays at most 8 MiB of
 * WAL (`checkpoint-pacer.ts`), and writes the pages that this changes.
 */
const RECOVERY_SHARE = 0.25
/** The time after which the rest of the reserve is available to the next recovery. */
const RECOVERY_MS = 300_000

interface Recovery {
  readonly untilMs: number
  bytesLeft: number
}

export class NodeSpace {
  readonly #disk: Disk
  readonly #options: NodeOptions
  readonly #now: () => number
  readonly #recoveries = new Map<VolumeId, Recovery>()
  #nextCheckMs = 0
  #freeBytes = Number.POSITIVE_INFINITY
  #level: SpaceLevel = 'ample'

  constructor(disk: Disk, options: NodeOptions, now: () => number) {
    this.#disk = disk
    this.#options = options
    this.#now = now
  }

  get level(): SpaceLevel {
    return this.#level
  }

  /** Checks the free space, unless it was checked a moment ago. @returns whether it did */
  update(): boolean {
    const now = this.#now()
    if (now < this.#nextCheckMs) return false
    this.#nextCheckMs = now + CHECK_MS
    this.#freeBytes = this.#disk.freeBytes()
    this.#level = spaceLevel(this.#freeBytes, this.#options)
    return true
  }

  /** A write failed because the disk is full. */
  noteDiskFull(): void {
    this.#level = 'full'
  }

  /** The volume is being opened: it may use a part of the reserve. */
  reserveForRecovery(volume: VolumeId): void {
    this.#recoveries.set(volume, {
      untilMs: this.#now() + RECOVERY_MS,
      bytesLeft: this.#options.reserveBytes * RECOVERY_SHARE,
    })
  }

  forget(volume: VolumeId): void {
    this.#recoveries.delete(volume)
  }

  /** Whether this many bytes of log must be refused. Bytes that are accepted from the reserve are counted. */
  refuses(volume: VolumeId, bytes: number): boolean {
    if (this.#level !== 'full') return false
    const recovery = this.#recoveries.get(volume)
    if (recovery === undefined) return true
    if (recovery.untilMs < this.#now() || recovery.bytesLeft < bytes) {
      this.#recoveries.delete(volume)
      return true
    }
    if (this.#freeBytes < this.#options.reserveBytes / 2) return true
    recovery.bytesLeft -= bytes
    return false
  }
}
