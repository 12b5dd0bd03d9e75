/**
 * The trace of a run, in lines. A hash of all lines shows whether two runs are equal, and the last lines are kept for
 * the report of a failure.
 */
import type { EventQueue } from './events.ts'

/** Usually enough to see the messages, crashes and repairs that led to a failure. */
const KEPT_LINES = 200

/** Formatted only when it is shown: that would be a tenth of the time of a run. */
interface Line {
  readonly us: number
  readonly source: string
  readonly what: string
}

const format = ({ us, source, what }: Line): string => `${(us / 1_000).toFixed(3).padStart(10)} ${source} ${what}`

const FNV_PRIME = 0x01000193

function hashText(before: number, text: string): number {
  let hash = before
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME)
  return hash
}

export class Trace {
  readonly #events: EventQueue
  readonly #print: ((line: string) => void) | undefined
  readonly #ring: Line[] = []
  #lines = 0
  #hash: number | undefined

  /** @param print gets every line immediately */
  constructor(events: EventQueue, print?: (line: string) => void, isHashed = true) {
    this.#hash = isHashed ? 0 : undefined
    this.#events = events
    this.#print = print
  }

  line(source: string, what: string): void {
    const line = { us: this.#events.nowUs, source, what }
    if (this.#hash !== undefined) this.#hash = hashText(hashText(this.#hash ^ line.us, source), what)
    this.#ring[this.#lines % KEPT_LINES] = line
    this.#lines++
    this.#print?.(format(line))
  }

  get lines(): number {
    return this.#lines
  }

  /** Equal for two hashed runs only if all their lines are equal. */
  get hash(): string {
    if (this.#hash === undefined) return `${this.#lines}-unhashed`
    return `${this.#lines}-${(this.#hash >>> 0).toString(16).padStart(8, '0')}`
  }

  /** The last lines, oldest first. */
  tail(): string[] {
    const next = this.#lines % KEPT_LINES
    return [...this.#ring.slice(next), ...this.#ring.slice(0, next)].map(format)
  }
}
