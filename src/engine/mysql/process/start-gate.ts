/**
 * Keeps clients out of a new writer while an earlier one may still serve some. The server's `init_file` is a named pipe then. The
 * server opens it after its recovery, and waits there while the kernel queues connections. A read-only server would accept them, and
 * fail their writes with an error that pools do not retry.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { EngineEvents, EngineInstance } from '../../interface/database-engine.ts'
import { createPipe, feedPipe } from '../../logs/named-pipe.ts'
import { startStatements, startStatementsFile } from '../parameters/start-statements.ts'
import { seriesOf } from '../versions/versions.ts'

/** Short, because clients wait meanwhile. */
const READER_POLL_MS = 5

/** Lasts for one start of the server. */
export class StartGate implements Disposable {
  readonly #instance: EngineInstance
  readonly #lastStatements: () => string
  readonly #onError: EngineEvents['onError']
  #hasEnded = false

  constructor(instance: EngineInstance, lastStatements: () => string, onError: EngineEvents['onError']) {
    this.#instance = instance
    this.#lastStatements = lastStatements
    this.#onError = onError
  }

  /** Returns the statements that the server runs before it accepts clients. */
  statements(): string {
    return startStatements(seriesOf(this.#instance.version)) + this.#lastStatements()
  }

  /** Call it after the configuration was written, and before the server starts. */
  async closeUntil(writable: Promise<void>): Promise<void> {
    const path = startStatementsFile(this.#instance.paths.run)
    await createPipe(path, this.#instance.account)
    writable.then(() => this.#open(path)).catch((error: unknown) => this.#onError('admitting clients', error))
  }

  async #open(path: string): Promise<void> {
    while (!this.#hasEnded && !feedPipe(path, () => this.statements())) await pause(READER_POLL_MS)
  }

  [Symbol.dispose](): void {
    this.#hasEnded = true
  }
}
