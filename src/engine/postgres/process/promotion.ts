/**
 * Ends a crash recovery by promotion, which makes it shorter (docs/spec/instances.md). A primary that recovers writes every changed
 * page and a checkpoint before it accepts connections. A standby that is promoted writes a single record, starts a new timeline,
 * accepts connections, and writes its checkpoint later. Both replay all WAL up to the last complete record, because a standby
 * only checks for a promotion request when it has found no more WAL.
 *
 * During the recovery, the postmaster is suspended, so that new connections wait in the kernel. Otherwise the engine would need
 * a process and a TLS handshake to refuse each of them, and on a small machine, clients that reconnect repeatedly would take
 * most of the processor time from the recovery. The postmaster has nothing else to do during that time.
 *
 * The same holds clients back while an earlier writer may still serve some: the postmaster stays suspended, and so does not learn
 * that the recovery has ended.
 */
import { below, statEntry } from '../../../system/files/confined-files.ts'
import { createOwned } from '../../../system/files/owned-files.ts'
import { childrenOf, isAlive, signal, titleOf } from '../../../system/process/processes.ts'
import type { Postmaster } from './postmaster.ts'
import { findStartupProcess } from './startup-process.ts'

/** The startup process checks for this file after a signal, and deletes it. PostgreSQL deletes an old one at each start. */
export const PROMOTE_FILE = 'promote'
const REQUEST_MS = 200
/** If the file is gone but the recovery has not ended within this time, the request was lost. Repeating it does no harm. */
const REPEAT_MS = 3000
/** The time after which the postmaster is resumed, so that clients get an error message instead of waiting longer. */
const WAIT_MS_MAX = 10_000

/** The title of the process. In Debian's builds, the command line of the loader comes first. */
const CHECKPOINTER = /(?:^| )postgres: .*: checkpointer\b/

/**
 * Settings for a start that ends by promotion. Without `hot_standby`, no client gets a read-only session, and the engine may have
 * lower limits than the one that wrote the WAL.
 */
export const PROMOTION_SETTINGS: Readonly<Record<string, string>> = { hot_standby: 'off' }

export class Promotion {
  readonly #directory: string
  readonly #postmaster: Postmaster
  readonly #startedAtMs = performance.now()
  /** The process that replays the WAL. */
  #startupProcess: number | undefined
  /** The promotion needs this process, which the postmaster starts; in 14 only when the replay begins. */
  #checkpointer: number | undefined
  #isComplete = false
  #requestedAtMs: number | undefined

  constructor(directory: string, postmaster: Postmaster) {
    this.#directory = directory
    this.#postmaster = postmaster
  }

  /**
   * Call this repeatedly.
   * @param isHeld whether clients must still be kept out
   * @returns whether the recovery has ended, so that the engine will accept connections soon
   */
  async poll(isHeld: boolean): Promise<boolean> {
    this.#startupProcess ??= findStartupProcess(this.#postmaster.pid)
    if (this.#startupProcess === undefined || this.#isComplete) return this.#isComplete
    this.#checkpointer ??= this.#findChild(CHECKPOINTER)
    const hasEnded = !isAlive(this.#startupProcess)
    this.#isComplete = hasEnded && !isHeld
    if (!isHeld && (hasEnded || performance.now() - this.#startedAtMs > WAIT_MS_MAX)) this.#postmaster.resume()
    else if (this.#checkpointer !== undefined) this.#postmaster.suspend()
    // A postmaster that is not suspended would admit clients as soon as the promotion ends.
    if (!hasEnded && (!isHeld || this.#checkpointer !== undefined)) await this.#requestPromotion(this.#startupProcess)
    return this.#isComplete
  }

  #findChild(title: RegExp): number | undefined {
    return childrenOf(this.#postmaster.pid).find((child) => title.test(titleOf(child)))
  }

  async #requestPromotion(startupProcess: number): Promise<void> {
    const sinceMs = performance.now() - (this.#requestedAtMs ?? Number.NEGATIVE_INFINITY)
    if (sinceMs < REQUEST_MS) return
    const path = below(this.#directory, PROMOTE_FILE)
    if ((await statEntry(path)) === undefined) {
      if (sinceMs < REPEAT_MS) return
      await (await createOwned(path, undefined, 0o644)).close()
    }
    this.#requestedAtMs = performance.now()
    // Normally the postmaster sends this signal, but it is suspended.
    signal(startupProcess, 'SIGUSR2')
  }
}
