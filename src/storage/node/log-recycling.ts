/**
 * Keeps the hot log of a node short: notes from which file a start has to replay it, has segments flush old log into
 * layers, and recycles files that no segment needs and that are older than what is kept for peers.
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { NodeSpace } from '../context/node-space.ts'
import { isScarce } from '../context/space-level.ts'
import type { HotLog } from '../log/hot-log.ts'
import type { LogFloor } from '../log/log-floor.ts'
import type { Repairs } from '../repair/repairs.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'
import type { BackgroundWork } from '../writing/background-work.ts'
import type { VolumeLocks } from './volume-locks.ts'

/** The interval between checks. Even at full speed a log file lasts longer. */
const CHECK_MS = 100
/** The same for each segment, while no file has to be released and the log stays in its file: 13 s at 128 TiB. */
const IDLE_CHECK_MS_PER_SEGMENT = 1
/** Tails ask this often whether they may drop their log: they may have to wait long for a full member that is away. */
const DEMAND_MS = 1000
/** The tails that ask at once. Those of the largest volume have all asked within a minute. */
const DEMANDS_MAX = 256

export interface LogUsers {
  readonly table: SegmentTable
  readonly space: NodeSpace
  readonly work: BackgroundWork
  readonly repairs: Repairs
  readonly locks: VolumeLocks
}

export class LogRecycling {
  readonly #node: NodeContext
  readonly #log: HotLog
  readonly #floor: LogFloor
  readonly #users: LogUsers
  #nextCheckMs = 0
  #idle: { readonly file: number; readonly untilMs: number } | undefined
  #nextDemandMs = 0
  /** Tails with old log that have not asked yet. They take turns, so that those that must wait do not block the others. */
  #demands: Segment[] = []

  constructor(node: NodeContext, log: HotLog, floor: LogFloor, users: LogUsers) {
    this.#node = node
    this.#log = log
    this.#floor = floor
    this.#users = users
  }

  tick(): void {
    const [log, floor, { options }] = [this.#log, this.#floor, this.#node]
    const now = this.#node.now()
    if (now < this.#nextCheckMs) return
    const spaceIsScarce = isScarce(this.#users.space.level)
    // Log below the floor is kept only for peers.
    const isDone = spaceIsScarce ? log.currentFile <= log.oldestFile : log.currentFile <= floor.file
    if (isDone) return
    if (!spaceIsScarce && this.#idle?.file === log.currentFile && now < this.#idle.untilMs) return
    // What follows reads the positions of all log that is not in layers yet.
    this.#nextCheckMs = now + CHECK_MS
    const replayBytes = spaceIsScarce ? options.logFileBytes : options.logReplayBytes
    this.#moveLocked(this.#fileBefore(replayBytes))
    const { needed, holder } = this.#neededLog()
    if (needed > floor.file) this.#raiseFloor(needed)
    if (holder !== undefined && needed <= this.#fileBefore(replayBytes))
      this.#releaseFrom(holder, this.#fileBefore(replayBytes), now)
    else this.#idle = { file: log.currentFile, untilMs: now + this.#users.table.size * IDLE_CHECK_MS_PER_SEGMENT }
    const before = Math.min(needed, this.#fileBefore(spaceIsScarce ? 0 : options.logRetainBytes))
    if (before <= log.oldestFile) return
    for (const segment of this.#users.table.all()) segment.log.dropFiles(before)
    // One spare is enough for the next file; others only take space.
    log.release(before, spaceIsScarce ? 1 : undefined)
  }

  /** The oldest file that a start would have to replay, and the segment that needs it. */
  #neededLog(): { readonly needed: number; readonly holder: Segment | undefined } {
    let needed = Math.min(this.#log.currentFile, this.#users.table.locked.oldestLogFile ?? Number.MAX_SAFE_INTEGER)
    let holder: Segment | undefined
    for (const segment of this.#users.table.all()) {
      const oldest = segment.oldestLogFile(this.#floor.file)
      if (oldest === undefined || oldest >= needed) continue
      needed = oldest
      holder = segment
    }
    return { needed, holder }
  }

  #moveLocked(file: number): void {
    try {
      this.#users.locks.moveEntries(file)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'DiskFull') throw error
    }
  }

  #raiseFloor(file: number): void {
    try {
      this.#floor.move(file)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'DiskFull') throw error
    }
  }

  /** The last file that is older than the newest `bytes` of log. */
  #fileBefore(bytes: number): number {
    return this.#log.currentFile - Math.floor(bytes / this.#node.options.logFileBytes)
  }

  /**
   * Makes segments need less log: a full one flushes it, tails ask their peers whether they have it in layers.
   * @param holder the segment with the oldest log
   * @param file the last file that should be released
   */
  #releaseFrom(holder: Segment, file: number, now: number): void {
    if (holder.kind === 'full') this.#users.work.requestFlush(holder)
    else if (now >= this.#nextDemandMs) {
      this.#nextDemandMs = now + DEMAND_MS
      if (this.#demands.length === 0) this.#demands = this.#tailsHolding(file)
      for (const tail of this.#demands.splice(0, DEMANDS_MAX)) this.#users.repairs.requestGossip(tail)
    }
  }

  #tailsHolding(file: number): Segment[] {
    const holds = (tail: Segment): boolean => (tail.oldestLogFile(this.#floor.file) ?? Number.POSITIVE_INFINITY) <= file
    return [...this.#users.table.all()].filter((segment) => segment.kind === 'tail' && holds(segment))
  }
}
