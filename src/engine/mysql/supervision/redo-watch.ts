/**
 * Sizes InnoDB's redo log while the server runs: for its load (`redo-capacity.ts`), and to end a deadlock.
 *
 * A thread checks for free log space before it latches pages. If a few hundred pass that check together and write large values, the
 * log fills while they hold the pages that a checkpoint has to write, and all writes hang forever. `innodb_thread_concurrency` does
 * not prevent that: it reserves 64 KiB for each thread, which a row with several large columns exceeds.
 */
import { CpuSpeed } from '../../../system/time/cpu-speed.ts'
import type { EngineEvents } from '../../interface/database-engine.ts'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { nextRedoBytes, REDO_CAPACITY, type RedoLoad, recoveryMs } from '../parameters/redo-capacity.ts'
import { isNotAccepting, KeptSession } from '../sql/session.ts'

const CHECK_MS = 500
/** A check takes the server 2 ms. Without clients, only replication could fill the log. */
const IDLE_CHECK_MS = 10_000
const ANSWER_MS_MAX = 30_000
/** A larger log lengthens a recovery. */
const ENLARGED_MS = 60_000
/** Threads normally wait at 0.83 of the capacity, and the log writer stops at 0.93 (`log0files_capacity.cc`). */
const FULL_SHARE = 0.9
/** InnoDB's flushing takes about this long to follow a new size. */
const WINDOW_MS = 10_000
/** A lighter load gains little from a larger log, and keeps its short failovers. */
const BUSY_BYTES_PER_MS = 500

interface RedoState {
  readonly capacityBytes: number
  readonly usedBytes: number
  readonly dirtyPages: number
  readonly checkpointLsn: number
  readonly flushedLsn: number
  readonly currentLsn: number
}

const isDeadlocked = (before: RedoState, now: RedoState): boolean =>
  now.usedBytes >= FULL_SHARE * now.capacityBytes &&
  now.flushedLsn < now.currentLsn &&
  now.flushedLsn === before.flushedLsn &&
  now.checkpointLsn === before.checkpointLsn

export interface WatchedRedo {
  readonly runFolder: string
  hasClients(): boolean
  /** Whether the log may grow with the load. */
  mayGrow(): boolean
  /** The size that the settings give it. */
  configuredBytes(): number
  readonly enlargedMs?: number
  readonly windowMs?: number
  readonly speed?: CpuSpeed
}

/** The time since the size was last chosen. */
interface Window {
  readonly startMs: number
  readonly startLsn: number
  readonly peak?: RedoLoad
}

export class RedoWatch {
  readonly #server: WatchedRedo
  readonly #onError: EngineEvents['onError']
  readonly #session: KeptSession
  readonly #end = new AbortController()
  #last: (RedoState & { readonly atMs: number }) | undefined
  readonly #speed: CpuSpeed
  #window: Window | undefined
  /** The sizes that this watch has requested since it took over. A request without a response may have failed. */
  readonly #ownSizes = new Set<number>()
  #enlargedUntilMs = 0

  constructor(server: WatchedRedo, onError: EngineEvents['onError']) {
    this.#server = server
    this.#onError = onError
    this.#speed = server.speed ?? new CpuSpeed()
    this.#session = new KeptSession(server.runFolder)
    const { signal } = this.#end
    void repeatCheck(
      signal,
      () => pauseUnlessAborted(CHECK_MS, signal),
      () => this.#check(),
      (error) => isNotAccepting(error) || onError('checking its redo log', error),
    )
  }

  stop(): void {
    this.#end.abort()
    this.#session.close()
  }

  async #check(): Promise<void> {
    const [before, atMs] = [this.#last, performance.now()]
    if (before !== undefined && atMs - before.atMs < IDLE_CHECK_MS && !this.#server.hasClients()) return
    const now = await this.#read()
    this.#last = { ...now, atMs }
    if (before !== undefined && isDeadlocked(before, now)) return this.#enlarge(now)
    if (atMs < this.#enlargedUntilMs) return
    // A size from a parameter group or from `SET GLOBAL` stays.
    const isOwn = this.#ownSizes.has(now.capacityBytes)
    const configuredBytes = this.#server.configuredBytes()
    if (this.#server.mayGrow() && (isOwn || now.capacityBytes === configuredBytes)) return this.#followLoad(now, atMs)
    if (isOwn) await this.#resize(configuredBytes)
    this.#ownSizes.clear()
    this.#window = undefined
  }

  async #followLoad(now: RedoState, atMs: number): Promise<void> {
    const next = { startMs: atMs, startLsn: now.currentLsn }
    const { startMs, startLsn, peak: earlier }: Window = this.#window ?? next
    const isBusy = now.currentLsn - startLsn > BUSY_BYTES_PER_MS * (atMs - startMs)
    const load = isBusy ? { ...now, slowdown: this.#speed.slowdown() } : undefined
    const peak = earlier && (load === undefined || recoveryMs(earlier) > recoveryMs(load)) ? earlier : load
    const isOver = atMs - startMs >= (this.#server.windowMs ?? WINDOW_MS)
    this.#window = isOver ? next : { startMs, startLsn, ...(peak && { peak }) }
    if (!isOver) return
    const bytesMin = this.#server.configuredBytes()
    const bytes = isBusy && peak ? nextRedoBytes(now.capacityBytes, bytesMin, peak) : bytesMin
    if (bytes !== now.capacityBytes) await this.#resize(bytes)
  }

  async #enlarge({ capacityBytes, usedBytes }: RedoState): Promise<void> {
    // A log that is still shrinking holds more than its capacity.
    const toBytes = 2 * capacityBytes * Math.ceil(usedBytes / capacityBytes)
    this.#enlargedUntilMs = performance.now() + (this.#server.enlargedMs ?? ENLARGED_MS)
    this.#onError('its redo log is full', `${REDO_CAPACITY} is raised to ${toBytes} for a minute`)
    await this.#resize(toBytes)
  }

  async #resize(bytes: number): Promise<void> {
    this.#ownSizes.add(bytes)
    await this.#session.query(`SET GLOBAL ${REDO_CAPACITY} = ${bytes}`, ANSWER_MS_MAX)
  }

  async #read(): Promise<RedoState> {
    const [setting] = await this.#session.query(`SELECT @@${REDO_CAPACITY} AS bytes`, ANSWER_MS_MAX)
    const rows = await this.#session.query("SHOW GLOBAL STATUS LIKE 'Innodb_%'", ANSWER_MS_MAX)
    const status = (name: string): number => Number(rows.find((row) => row.Variable_name === `Innodb_${name}`)?.Value)
    return {
      capacityBytes: Number(setting?.bytes),
      usedBytes: status('redo_log_logical_size'),
      dirtyPages: status('buffer_pool_pages_dirty'),
      checkpointLsn: status('redo_log_checkpoint_lsn'),
      flushedLsn: status('redo_log_flushed_to_disk_lsn'),
      currentLsn: status('redo_log_current_lsn'),
    }
  }
}
