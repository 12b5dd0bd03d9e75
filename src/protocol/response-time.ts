/** Tracks how long a node has recently taken to respond, so that timeouts grow on slow links and busy machines. */

/** The next response may be twice as large as the last, and share the link with more. */
const TIMEOUT_FACTOR = 4
const TIMEOUT_MS_MAX = 10_000
/** Weight of a faster response. A slower one counts at once. */
const FASTER_WEIGHT = 0.25
/** Older measurements say nothing about the link. Longer than the interval of idle gossip. */
const VALID_MS = 20_000

export class ResponseTime {
  #peakMs = 0
  #measuredAtMs = Number.NEGATIVE_INFINITY

  /** Records a response. Late ones count too: they are the only evidence that a timeout is too short. */
  measure(sentAtMs: number, nowMs: number): void {
    const ms = nowMs - sentAtMs
    const peakMs = this.#peakAt(nowMs)
    this.#peakMs = Math.max(ms, peakMs + (ms - peakMs) * FASTER_WEIGHT)
    this.#measuredAtMs = nowMs
  }

  /** The timeout for the next response: `baseMs` for a node that was fast until it died. */
  timeoutMs(baseMs: number, nowMs: number): number {
    return Math.max(baseMs, Math.min(TIMEOUT_MS_MAX, TIMEOUT_FACTOR * this.#peakAt(nowMs)))
  }

  #peakAt(nowMs: number): number {
    return nowMs - this.#measuredAtMs < VALID_MS ? this.#peakMs : 0
  }
}

/** Responses may be waiting in the sockets of this process after a longer interval between ticks. */
const STALLED_MS = 250

/** Keeps a process that was not running from blaming others for their silence. */
export class OwnStalls {
  #tickedAtMs: number
  #wasSkipped = false

  constructor(nowMs: number) {
    this.#tickedAtMs = nowMs
  }

  /** Whether timeouts must wait for the next tick, so that waiting messages are received first. Never true twice in a row. */
  skipsTick(nowMs: number): boolean {
    this.#wasSkipped = !this.#wasSkipped && nowMs - this.#tickedAtMs > STALLED_MS
    this.#tickedAtMs = nowMs
    return this.#wasSkipped
  }
}
