/** A time limit for a request, which must succeed on the slowest supported link. */

/** 1 Mbit/s. */
const BYTES_PER_MS_MIN = 125

/** Aborts its signal after a time that grows with the bytes to transfer. */
export class TransferDeadline implements Disposable {
  readonly #aborted = new AbortController()
  readonly signal = this.#aborted.signal
  readonly #transfers: number
  #earnedMs = 0
  #timer: NodeJS.Timeout

  /** @param transfers how many may share the link */
  constructor(ms: number, transfers: number) {
    this.#transfers = transfers
    this.#timer = setTimeout(() => this.#expire(), ms).unref()
  }

  /** Adds the time that these bytes may take. */
  allow(bytes: number): void {
    this.#earnedMs += (bytes * this.#transfers) / BYTES_PER_MS_MIN
  }

  #expire(): void {
    if (this.#earnedMs === 0) this.#aborted.abort(new Error('the request has timed out'))
    else this.#timer = setTimeout(() => this.#expire(), this.#earnedMs).unref()
    this.#earnedMs = 0
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
  }
}
