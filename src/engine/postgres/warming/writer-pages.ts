/** Keeps the writer's hot pages in the buffers of the reader that would take over. */
import { type HeadFiles, PART_BYTES_MAX } from '../../interface/head-files.ts'
import { pauseUnlessAborted, repeatCheck } from '../../supervision/repeat.ts'
import { HOT_PAGES_FILE, LIST_BYTES_MAX } from './hot-page-list.ts'
import { loadListedPages, type WarmingPlace } from './hot-pages.ts'

/** Each check reads the metadata of all files in the volume. */
const CHECK_MS = 10_000
/** The reader's own clients displace pages, too. */
const RELOAD_MS = 300_000

export interface WriterPagesOptions {
  readonly place: WarmingPlace
  readonly head: HeadFiles
  /** Resolves when the list of the reader's start is loaded. */
  readonly loaded: Promise<void>
  isWanted(): boolean
}

async function readList(head: HeadFiles): Promise<Buffer> {
  await head.advance()
  const parts: Buffer[] = []
  for (let offset = 0; offset < LIST_BYTES_MAX; offset += PART_BYTES_MAX) {
    const part = await head.read(HOT_PAGES_FILE, offset, PART_BYTES_MAX)
    if (part !== undefined) parts.push(part.content)
    if (part === undefined || part.content.length < PART_BYTES_MAX) break
  }
  return Buffer.concat(parts)
}

export class WriterPages {
  readonly #end = new AbortController()
  #list: Buffer = Buffer.alloc(0)
  #loadedAtMs = 0

  constructor(options: WriterPagesOptions, onError: (what: string, error: unknown) => void) {
    const { signal } = this.#end
    void repeatCheck(
      signal,
      () => pauseUnlessAborted(CHECK_MS, signal),
      () => this.#check(options),
      (error) => onError("loading the writer's hot pages", error),
    )
  }

  async #check({ place, head, loaded, isWanted }: WriterPagesOptions): Promise<void> {
    await loaded
    if (!isWanted()) return
    const list = await readList(head)
    if (list.length === 0 || (list.equals(this.#list) && performance.now() < this.#loadedAtMs + RELOAD_MS)) return
    await loadListedPages(place, list)
    this.#list = list
    this.#loadedAtMs = performance.now()
  }

  /** The engine is ending, or becomes the writer. */
  stop(): void {
    this.#end.abort()
  }
}
