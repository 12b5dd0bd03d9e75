/** Parses the texts of all sessions of an endpoint: short ones at once and with a cache, long ones in a thread. */
import type { Worker } from 'node:worker_threads'
import { SerialQueue } from '../../system/time/serial-queue.ts'
import { loadParser, parseText } from './parse-text.ts'
import { startParserThread } from './parser-thread.ts'
import type { ParsedText } from './statement.ts'

/** The parser needs about 1 ms for each KiB. A longer text would delay the other sessions, and the applier. */
const SHORT_TEXT_MAX = 8192
/** The sum of the lengths of cached texts. Each entry counts as at least `ENTRY_MIN`, for the objects that it holds. */
const CACHED_CHARACTERS_MAX = 4_000_000
const ENTRY_MIN = 500
/** The memory of WebAssembly never shrinks, so an idle thread is ended. */
const THREAD_IDLE_MS = 10_000

const TOO_COMPLEX: ParsedText = { refusal: { sqlState: '54001', message: 'statement is too complex' } }

const weightOf = (text: string): number => Math.max(text.length, ENTRY_MIN)

export class StatementParser {
  /** The least recently used text comes first. */
  readonly #cache = new Map<string, ParsedText>()
  #cachedCharacters = 0
  #thread: Worker | undefined
  #idleTimer: NodeJS.Timeout | undefined
  /** The thread gets one text at a time, so that a text that ends it fails alone. */
  readonly #requests = new SerialQueue()

  static async load(): Promise<StatementParser> {
    await loadParser()
    return new StatementParser()
  }

  parse(text: string): ParsedText | Promise<ParsedText> {
    if (text.length <= SHORT_TEXT_MAX) return this.#parseCached(text)
    return this.#requests.run(() => this.#parseInThread(text))
  }

  close(): void {
    clearTimeout(this.#idleTimer)
    void this.#thread?.terminate()
    this.#thread = undefined
  }

  #parseCached(text: string): ParsedText {
    const parsed = this.#cache.get(text) ?? parseText(text)
    if (!this.#cache.delete(text)) this.#cachedCharacters += weightOf(text)
    this.#cache.set(text, parsed)
    if (this.#cachedCharacters <= CACHED_CHARACTERS_MAX) return parsed
    // Evicting many at once keeps the cost of finding the oldest entry low.
    for (const oldest of this.#cache.keys()) {
      if (this.#cachedCharacters <= CACHED_CHARACTERS_MAX * 0.75) break
      this.#cache.delete(oldest)
      this.#cachedCharacters -= weightOf(oldest)
    }
    return parsed
  }

  #parseInThread(text: string): Promise<ParsedText> {
    clearTimeout(this.#idleTimer)
    // An error is followed by `exit`.
    this.#thread ??= startParserThread().on('error', () => {})
    const thread = this.#thread
    return new Promise((resolve) => {
      const onExit = (): void => {
        if (this.#thread === thread) this.#thread = undefined
        resolve(TOO_COMPLEX)
      }
      thread.once('exit', onExit).once('message', (parsed: ParsedText) => {
        thread.off('exit', onExit)
        this.#idleTimer = setTimeout(() => this.close(), THREAD_IDLE_MS).unref()
        resolve(parsed)
      })
      thread.postMessage(text)
    })
  }
}
