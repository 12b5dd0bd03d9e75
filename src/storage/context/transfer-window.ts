/**
 * The bytes that a node may have requested from one peer at a time. Like a delay-based congestion window, it grows while
 * responses arrive promptly and shrinks when they queue up, so that appends and other calls on the link wait little.
 */

/** Takes 0.13 s at 1 Mbit/s, and the request and the header of the response add 4%. */
const BYTES_MIN = 16 << 10
/** Lets one piece travel while another is written. */
const BYTES_MAX = 2 << 20
/** Limits of the delay beyond the round-trip time. They are more than a factor of two apart, as the window doubles. */
const GROW_BELOW_MS = 300
const SHRINK_ABOVE_MS = 700
/** The link may have changed after a pause. */
const IDLE_MS = 10_000
const RISE_MS = 20
/** A queue delays all responses, a busy CPU only some. So the best of this many counts. */
const SAMPLES = 6
/** Shorter delays are within the error of the round-trip time. */
const SAMPLE_MS_MIN = 20

export class TransferWindow {
  #bytes = BYTES_MIN
  #reservedBytes = 0
  #usedAtMs = 0
  #roundTripMs = Number.POSITIVE_INFINITY
  #samples: { readonly bytes: number; readonly delayMs: number }[] = []

  /**
   * Reserves a part of the window. With `isExact`, a request that exceeds the window is sent alone.
   * @returns the bytes to request; undefined while others have to end first
   */
  reserve(bytesWanted: number, isExact: boolean, nowMs: number): number | undefined {
    if (this.#reservedBytes === 0 && nowMs - this.#usedAtMs > IDLE_MS) this.shrink()
    const bytes = isExact ? bytesWanted : Math.min(bytesWanted, this.#bytes)
    if (this.#reservedBytes > 0 && this.#reservedBytes + bytes > this.#bytes) return undefined
    this.#reservedBytes += bytes
    this.#usedAtMs = nowMs
    return bytes
  }

  release(bytes: number): void {
    this.#reservedBytes -= bytes
  }

  /** Records any response, before its reservation is released. */
  measure(bytes: number, ms: number): void {
    // Responses that cannot be smaller let it rise slowly, as the route or the load of a CPU may change.
    const risen = bytes === 0 || this.#bytes === BYTES_MIN ? this.#roundTripMs + RISE_MS : this.#roundTripMs
    this.#roundTripMs = Math.min(risen, ms)
    if (bytes === 0) return
    const delayMs = this.#filter(bytes, ms - this.#roundTripMs)
    if (delayMs > SHRINK_ABOVE_MS) this.#bytes = Math.max(BYTES_MIN, this.#bytes - (bytes >> 1))
    // A window that is not used proves nothing about the link.
    else if (delayMs < GROW_BELOW_MS && 2 * this.#reservedBytes >= this.#bytes)
      this.#bytes = Math.min(BYTES_MAX, this.#bytes + bytes)
  }

  /** Returns the lowest delay that recent responses predict for the present window. */
  #filter(bytes: number, delayMs: number): number {
    const predicted = this.#samples.map((sample) => sample.delayMs * Math.max(1, this.#bytes / sample.bytes))
    this.#samples = [...this.#samples.slice(1 - SAMPLES), { bytes, delayMs: Math.max(delayMs, SAMPLE_MS_MIN) }]
    return Math.min(delayMs, ...predicted)
  }

  /** Starts again with small requests. */
  shrink(): void {
    this.#samples = []
    this.#bytes = BYTES_MIN
  }
}
