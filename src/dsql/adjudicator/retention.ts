import type { Position } from '../interface/journal.ts'

/**
 * Delays the trimming of the journal: a position is released when nobody has needed it for a while. A processor that is
 * starting from a branch of the base, or reconnecting, therefore still finds its entries.
 */
export class Retention {
  readonly #delayMs: number
  readonly #samples: { readonly atMs: number; readonly needed: Position }[]

  constructor(delayMs: number, nowMs: number) {
    this.#delayMs = delayMs
    this.#samples = [{ atMs: nowMs, needed: 0 }]
  }

  /** Records that the entries behind `needed` are needed now. @returns the position up to which entries are released */
  release(nowMs: number, needed: Position): Position {
    const samples = this.#samples
    samples.push({ atMs: nowMs, needed })
    while ((samples[1]?.atMs ?? Number.POSITIVE_INFINITY) <= nowMs - this.#delayMs) samples.shift()
    return Math.min(...samples.map((sample) => sample.needed))
  }
}
