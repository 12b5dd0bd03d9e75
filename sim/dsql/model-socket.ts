/** One end of a connection in virtual time, with the part of `Duplex` that the adjudicator and its client use. */
import { EventEmitter } from 'node:events'
import type { Duplex } from 'node:stream'
import type { Timeline } from '../global/timeline.ts'

export class ModelSocket extends EventEmitter {
  readonly #timeline: Timeline
  readonly #delayMsMax: number
  #peer: ModelSocket = this
  /** The arrival of what was sent last, which later messages must not overtake. */
  #busyUntilMs = 0
  /** Whether what was sent is lost, including the end of the connection. */
  #isCut = false
  destroyed = false
  writableEnded = false
  readonly writableLength = 0
  readonly writableNeedDrain = false

  private constructor(timeline: Timeline, delayMsMax: number) {
    super()
    this.#timeline = timeline
    this.#delayMsMax = delayMsMax
  }

  static pair(timeline: Timeline, delayMsMax: number): readonly [ModelSocket, ModelSocket] {
    const [a, b] = [new ModelSocket(timeline, delayMsMax), new ModelSocket(timeline, delayMsMax)]
    a.#peer = b
    b.#peer = a
    return [a, b]
  }

  get stream(): Duplex {
    return this as unknown as Duplex
  }

  get writable(): boolean {
    return !this.destroyed && !this.writableEnded
  }

  #deliver(action: () => void): void {
    const { nowMs, random } = this.#timeline
    // Times are rounded to microseconds, so equal ones could change their order.
    this.#busyUntilMs = Math.max(this.#busyUntilMs + 0.002, nowMs + random.fraction() * this.#delayMsMax)
    this.#timeline.after(this.#busyUntilMs - nowMs, () => {
      if (!this.#isCut && !this.#peer.destroyed) action()
    })
  }

  write(frame: Buffer): void {
    this.#deliver(() => this.#peer.emit('data', frame))
  }

  end(frame: Buffer): void {
    this.write(frame)
    this.writableEnded = true
    this.#deliver(() => this.#peer.emit('end'))
  }

  destroy(error?: Error): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#deliver(() => this.#peer.destroy())
    this.#timeline.after(0, () => {
      if (error !== undefined) this.emit('error', error)
      this.emit('close')
    })
  }

  cork(): void {}

  uncork(): void {}

  resume(): void {}

  /** Loses everything that this end has sent and will send. */
  cut(): void {
    this.#isCut = true
  }

  /** Holds back what this end sends from now on. */
  stall(ms: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#timeline.nowMs + ms)
  }
}
