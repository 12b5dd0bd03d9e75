/** A memory device with configurable delays. */

import type { Change } from '../../../src/filesystem/interface/block-device.ts'
import { VolumeError } from '../../../src/protocol/errors.ts'
import type { BlockNumber, Lsn } from '../../../src/protocol/lsn.ts'
import { MemoryDevice } from './memory-device.ts'

export class SlowDevice extends MemoryDevice {
  /** Answers whether the next read, or append, has to wait. */
  isSlow: (what: 'read' | 'append') => boolean = () => false
  readonly #waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = []

  get waiting(): number {
    return this.#waiting.length
  }

  #wait(): Promise<void> {
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
  }

  /** Lets the waiting call go on that came at `index`. */
  release(index = 0): void {
    for (const { resolve } of this.#waiting.splice(index, 1)) resolve()
  }

  /** Lets the call fail that has waited longest. */
  fail(): void {
    this.#waiting.shift()?.reject(new VolumeError('Unreachable', 'no full member answers'))
  }

  override readInPlace<T>(block: BlockNumber, take: (bytes: Uint8Array) => T): T | Promise<T> {
    if (!this.isSlow('read')) return super.readInPlace(block, take)
    return this.#wait().then(() => super.readInPlace(block, take))
  }

  override append(changes: readonly Change[]): Lsn | Promise<void> {
    return this.isSlow('append') ? this.#wait() : super.append(changes)
  }
}
