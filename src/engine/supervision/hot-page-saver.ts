/** Decides when a writer saves the list of the pages in its cache. Every later start from its volume loads these pages. */
import type { EngineActivity } from '../interface/engine-activity.ts'
import { pauseUnlessAborted, repeatCheck } from './repeat.ts'

/** Clients read less than this in a fraction of a second. So idle and small databases never write a list. */
const CHANGED_BYTES_MIN = 32 << 20
/** Listing a cache takes about 0.1 s of CPU time for each GiB: half a percent of a core. */
const INTERVAL_MS_PER_GIB = 20_000
/** Reads a counter that the engine's watch has already fetched. */
const CHECK_MS = 1000

type Counters = Pick<EngineActivity, 'atMs' | 'blocksRead' | 'logBytes'>

export interface CacheSize {
  readonly cacheBytes: number
  readonly pageBytes: number
}

/** Pages enter a cache by reads and by inserts, which the log stands for. Counters fall when users reset the statistics. */
export function isSaveDue(saved: Counters, now: Counters, { cacheBytes, pageBytes }: CacheSize): boolean {
  const readBytes = Math.abs(now.blocksRead - saved.blocksRead) * pageBytes
  const loggedBytes = Math.abs((now.logBytes ?? 0) - (saved.logBytes ?? 0))
  const intervalMs = (cacheBytes / 2 ** 30) * INTERVAL_MS_PER_GIB
  return readBytes + loggedBytes >= CHANGED_BYTES_MIN && Math.abs(now.atMs - saved.atMs) >= intervalMs
}

export interface HotPageSource extends CacheSize {
  /** Resolves when the previous list is loaded. Until then, it is better than a list of the cache. */
  readonly loaded?: Promise<void>
  activity(): Counters | null
  save(): Promise<void>
}

export class HotPageSaver {
  readonly #end = new AbortController()
  #saved: Counters | undefined
  #isLoaded = false

  constructor(source: HotPageSource, onError: (what: string, error: unknown) => void) {
    const { signal } = this.#end
    void Promise.resolve(source.loaded).then(() => {
      this.#isLoaded = true
    })
    void repeatCheck(
      signal,
      () => pauseUnlessAborted(CHECK_MS, signal),
      () => this.#check(source),
      (error) => onError('saving the list of hot pages', error),
    )
  }

  async #check(source: HotPageSource): Promise<void> {
    const now = source.activity()
    if (now === null) return
    this.#saved ??= now
    if (!this.#isLoaded || !isSaveDue(this.#saved, now, source)) return
    // A failure is retried when the next list is due.
    this.#saved = now
    await source.save()
  }

  /** The engine is ending, or has ended. */
  stop(): void {
    this.#end.abort()
  }
}
