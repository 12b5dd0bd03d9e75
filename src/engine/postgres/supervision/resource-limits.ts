/**
 * Limits how much an engine uses of the disks that it shares with others: temporary files, WAL that replication slots keep,
 * and log files. Whatever reaches a limit is ended with a reason; users get an event before that.
 */
import { statfsSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { nextHeartbeat } from '../../../system/time/heartbeat.ts'
import type { EngineEvents } from '../../interface/database-engine.ts'
import { checkUsage, FreeSpaceWatch, type TemporaryUsage } from '../../supervision/temporary-usage.ts'
import { pruneLogs } from '../logs/log-folder.ts'
import { type Row, type SessionAddress, withSession } from '../sql/session.ts'
import { checkSlots, type SlotWarnings } from './slot-limits.ts'
import { temporaryFiles } from './temporary-files.ts'

const LOGS_MS = 60_000
const ANSWER_MS_MAX = 5000
/** A process that does not react to a cancel request is terminated after this time. */
const CANCEL_MS_MAX = 5000
const MIB = 1 << 20

const mebibytes = (bytes: number): string => `${Math.floor(bytes / MIB)} MiB`

export interface LimitedEngine {
  readonly name: string
  readonly socket: SessionAddress
  readonly temporaryFolder: string
  /** The folder of log files, on the disk that contains the temporary files, too. */
  readonly logFolder: string
  /** See `EngineInstance.reservedDiskBytes`. */
  readonly reservedDiskBytes: number
}

export class ResourceLimits {
  readonly #engine: LimitedEngine
  readonly #events: Pick<EngineEvents, 'onLimit' | 'onError'>
  readonly #end = new AbortController()
  readonly #space = new FreeSpaceWatch()
  #isWarned = false
  #canceled: { readonly pid: number; readonly atMs: number } | undefined
  #slots: SlotWarnings = new Map()

  constructor(engine: LimitedEngine, events: Pick<EngineEvents, 'onLimit' | 'onError'>) {
    this.#engine = engine
    this.#events = events
  }

  start(): void {
    const { signal } = this.#end
    // A disk accepts some hundred mebibytes between two heartbeats.
    void this.#repeat(
      () => nextHeartbeat(signal),
      'its temporary files',
      () => this.#checkFiles(),
    )
    const nextMinute = (): Promise<void> => pause(LOGS_MS, undefined, { signal }).catch(() => {})
    void this.#repeat(nextMinute, 'its log files', () => pruneLogs(this.#engine.logFolder, Date.now()))
  }

  stop(): void {
    this.#end.abort()
  }

  async #repeat(next: () => Promise<void>, what: string, check: () => Promise<void>): Promise<void> {
    const { signal } = this.#end
    for (let reported = ''; !signal.aborted; await next()) {
      try {
        await check()
        reported = ''
      } catch (error) {
        const message = String(error)
        // The engine may be about to end; an error that lasts is reported once.
        if (!signal.aborted && message !== reported) this.#events.onError(what, error)
        reported = message
      }
    }
  }

  async #checkFiles(): Promise<void> {
    // Synchronous, because it is asked twice a second: another thread would have to wake up for it.
    const { bavail, bsize } = statfsSync(this.#engine.logFolder)
    const freeBytes = bavail * bsize
    if (!this.#space.check(freeBytes)) return
    const bytes = await temporaryFiles(this.#engine.temporaryFolder)
    const usage = checkUsage({ bytes, freeBytes }, this.#engine.reservedDiskBytes)
    const { level, usedBytes, limitBytes } = usage
    this.#space.update(freeBytes, level)
    if (level === 'large' && !this.#isWarned) {
      const details = { instance: this.#engine.name, size: mebibytes(usedBytes), limit: mebibytes(limitBytes) }
      this.#events.onLimit('temporaryFilesLarge', details)
    }
    this.#isWarned = level !== 'fine'
    if (level === 'too-large') await this.#endLargest(usage)
  }

  async #endLargest({ largest, limitBytes }: TemporaryUsage): Promise<void> {
    if (largest === null || largest.owner === 0) return
    const { owner: pid, bytes } = largest
    const isCanceled = this.#canceled?.pid === pid
    if (isCanceled && performance.now() - (this.#canceled?.atMs ?? 0) < CANCEL_MS_MAX) return
    const how = isCanceled ? 'pg_terminate_backend' : 'pg_cancel_backend'
    this.#canceled = { pid, atMs: performance.now() }
    await withSession(this.#engine.socket, ANSWER_MS_MAX, (query) => query(`SELECT ${how}($1)`, [pid]))
    const details = { instance: this.#engine.name, limit: mebibytes(limitBytes), pid: `${pid}`, size: mebibytes(bytes) }
    this.#events.onLimit('temporaryFilesLimited', details)
  }

  /** @param rows the answer to `SLOTS` */
  checkSlots(rows: readonly Row[]): void {
    const { warnings, events } = checkSlots(this.#slots, rows)
    this.#slots = warnings
    for (const { kind, details } of events) this.#events.onLimit(kind, details)
  }
}
