/**
 * Ends a deadlock of InnoDB by enlarging its redo log for a while.
 *
 * A thread checks for free log space before it latches pages. If a few hundred pass that check together and write large values, the
 * log fills while they hold the pages that a checkpoint has to write, and all writes hang forever. `innodb_thread_concurrency` does
 * not prevent that: it reserves 64 KiB for each thread, which a row with several large columns exceeds.
 */
import type { EngineEvents } from '../../interface/database-engine.ts'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { REDO_CAPACITY } from '../parameters/redo-capacity.ts'
import { isNotAccepting, KeptSession } from '../sql/session.ts'

const CHECK_MS = 500
/** A check takes the server 2 ms. Without clients, only replication could fill the log. */
const IDLE_CHECK_MS = 10_000
const ANSWER_MS_MAX = 30_000
/** A larger log lengthens a recovery. */
const ENLARGED_MS = 60_000
/** Threads normally wait at 0.83 of the capacity, and the log writer stops at 0.93 (`log0files_capacity.cc`). */
const FULL_SHARE = 0.9

interface RedoState {
  readonly capacityBytes: number
  readonly usedBytes: number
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
  readonly enlargedMs?: number
}

export class RedoWatch {
  readonly #server: WatchedRedo
  readonly #onError: EngineEvents['onError']
  readonly #session: KeptSession
  readonly #end = new AbortController()
  #last: (RedoState & { readonly atMs: number }) | undefined
  #enlarged: { readonly fromBytes: number; readonly toBytes: number; readonly untilMs: number } | undefined

  constructor(server: WatchedRedo, onError: EngineEvents['onError']) {
    this.#server = server
    this.#onError = onError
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
    // A parameter group has set another capacity meanwhile.
    if (this.#enlarged?.toBytes !== now.capacityBytes) this.#enlarged = undefined
    if (before !== undefined && isDeadlocked(before, now)) await this.#enlarge(now)
    else if (this.#enlarged !== undefined && atMs >= this.#enlarged.untilMs)
      await this.#resize(this.#enlarged.fromBytes)
  }

  async #enlarge({ capacityBytes, usedBytes }: RedoState): Promise<void> {
    // A log that is still shrinking holds more than its capacity.
    const toBytes = 2 * capacityBytes * Math.ceil(usedBytes / capacityBytes)
    const untilMs = performance.now() + (this.#server.enlargedMs ?? ENLARGED_MS)
    this.#enlarged = { fromBytes: this.#enlarged?.fromBytes ?? capacityBytes, toBytes, untilMs }
    this.#onError('its redo log is full', `${REDO_CAPACITY} is raised to ${toBytes} for a minute`)
    await this.#resize(toBytes)
  }

  async #resize(bytes: number): Promise<void> {
    await this.#session.query(`SET GLOBAL ${REDO_CAPACITY} = ${bytes}`, ANSWER_MS_MAX)
  }

  async #read(): Promise<RedoState> {
    const [setting] = await this.#session.query(`SELECT @@${REDO_CAPACITY} AS bytes`, ANSWER_MS_MAX)
    const rows = await this.#session.query("SHOW GLOBAL STATUS LIKE 'Innodb_redo_log_%'", ANSWER_MS_MAX)
    const status = (name: string): number =>
      Number(rows.find((row) => row.Variable_name === `Innodb_redo_log_${name}`)?.Value)
    return {
      capacityBytes: Number(setting?.bytes),
      usedBytes: status('logical_size'),
      checkpointLsn: status('checkpoint_lsn'),
      flushedLsn: status('flushed_to_disk_lsn'),
      currentLsn: status('current_lsn'),
    }
  }
}
