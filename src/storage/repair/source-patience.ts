/**
 * Decides when to give up a source that has stalled. Another source starts from the beginning, so this one is waited for as long
 * as it has delivered: a peer that is dead from the start costs no extra time, and a long transfer survives a hiccup.
 */

/** A source closes layers that are not read after 30 s (`layer-holds.ts`). */
const STALL_MS_MAX = 20_000

export class SourcePatience {
  #beganAtMs = 0
  #progressAtMs = 0
  #givesUpAtMs: number | undefined

  begin(nowMs: number): void {
    this.#beganAtMs = nowMs
    this.noteProgress(nowMs)
  }

  noteProgress(nowMs: number): void {
    this.#progressAtMs = nowMs
    this.#givesUpAtMs = undefined
  }

  /** A request is overdue or lost. */
  noteStall(nowMs: number): void {
    this.#givesUpAtMs ??= nowMs + Math.min(this.#progressAtMs - this.#beganAtMs, STALL_MS_MAX)
  }

  isOver(nowMs: number): boolean {
    return this.#givesUpAtMs !== undefined && nowMs >= this.#givesUpAtMs
  }
}
