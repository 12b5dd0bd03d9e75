/** Detects that the storage quorum does not answer: there are pending writes, but the durable point does not move. */
import type { StorageState } from '../messages/instance-state.ts'

/** Longer than the flush of a slow disk, and short enough that `status` explains a pause that people notice. */
const WAITING_AFTER_MS = 1000

/** How far the writes of a volume are durable. */
export interface Durability {
  readonly unackedBytes: number
  readonly vdl: number
}

export class StorageWatch {
  #vdl = -1
  #movedAtMs: number

  constructor(nowMs: number) {
    this.#movedAtMs = nowMs
  }

  /** @param pauseMs the time until the next request, in which no response is due */
  noteResponse(nowMs: number, pauseMs: number): void {
    this.#movedAtMs = nowMs + pauseMs
  }

  /** Call this a few times a second. @param writer undefined while the volume is being opened */
  check(writer: Durability | undefined, nowMs: number): StorageState {
    if (writer !== undefined && (writer.unackedBytes === 0 || writer.vdl !== this.#vdl)) {
      this.#vdl = writer.vdl
      this.#movedAtMs = nowMs
    }
    return nowMs - this.#movedAtMs >= WAITING_AFTER_MS ? 'waiting' : 'ok'
  }
}
