/**
 * Copies an engine's replication log out of the volume, up to its durable point, for a reader that does not receive it from
 * the writer. The engine determines which files are copied (`LogCopier`).
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { LogCopier } from '../../engine/interface/file-rules.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { Fleet } from '../../volume/tcp-fleet.ts'
import { VolumeDataFiles } from '../files/data-files.ts'
import { attachHistory } from '../files/history-files.ts'

const COPY_MS = 500

export interface LogCopiesOptions {
  readonly fleet: Fleet
  readonly volume: VolumeId
  readonly copier: LogCopier
  readonly onError: (what: string, error: unknown) => void
}

export class LogCopies {
  readonly #options: LogCopiesOptions
  /** The first log file that is needed; undefined: no copies are needed. */
  #from: string | undefined
  #work: Promise<void> | undefined
  #oldest: string | undefined
  #hasFailed = false

  constructor(options: LogCopiesOptions) {
    this.#options = options
  }

  /** The oldest log file in the volume; undefined while that is unknown. */
  get oldest(): string | undefined {
    return this.#oldest
  }

  /** @param from the first log file that is needed; undefined: the copies are no longer needed */
  request(from: string | undefined): void {
    this.#from = from
    if (from !== undefined) this.#work ??= this.#run()
  }

  async #run(): Promise<void> {
    // New copies may be requested while the old ones are being deleted.
    while (this.#from !== undefined) {
      for (; this.#from !== undefined; await pause(COPY_MS)) await this.#tryToCopy()
      this.#oldest = undefined
      try {
        await this.#options.copier.clear()
      } catch (error) {
        this.#options.onError('deleting copies of the log', error)
      }
    }
    this.#work = undefined
  }

  async #tryToCopy(): Promise<void> {
    try {
      await this.#copyWhileNeeded()
    } catch (error) {
      // A lasting error is reported once.
      if (!this.#hasFailed) this.#options.onError('copying the log out of the volume', error)
      this.#hasFailed = true
    }
  }

  async #copyWhileNeeded(): Promise<void> {
    const { fleet, volume, copier } = this.#options
    const view = await fleet.volumes.view(volume)
    try {
      for (let copiedAt = -1; this.#from !== undefined; await pause(COPY_MS)) {
        if (view.readPoint !== copiedAt)
          this.#oldest = await copier.copy(new VolumeDataFiles(await attachHistory(view)), this.#from)
        this.#hasFailed = false
        copiedAt = view.readPoint
        await view.follow()
      }
    } finally {
      await view.close()
    }
  }
}
