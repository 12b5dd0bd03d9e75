import type { EngineAddress } from '../../interface/database-engine.ts'
import { CONNECT_SECONDS } from './source.ts'

const SAME_MS = CONNECT_SECONDS * 1000

/**
 * The control plane repeats the order to follow a writer until changes arrive. Each order interrupts the connection that is being
 * made, so those are ignored after which the server tries again by itself anyway.
 */
export class SourceOrders {
  #last: { readonly text: string; readonly atMs: number } | undefined

  /** @returns whether the order has to be carried out */
  isNew(source: EngineAddress | null, nowMs: number): boolean {
    const text = JSON.stringify(source && [source.host, source.port])
    if (this.#last?.text === text && nowMs - this.#last.atMs < SAME_MS) return false
    this.#last = { text, atMs: nowMs }
    return true
  }
}
