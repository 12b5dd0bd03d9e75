/**
 * Reads of blocks from storage nodes that are in progress. Concurrent reads of a block share one request, and one request
 * reads neighbouring blocks. Hot path of scans.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { type BlockNumber, blockNumber, type Lsn } from '../../protocol/lsn.ts'
import type { BlockRun } from '../../protocol/pages.ts'
import type { DiskCache } from './disk-cache.ts'

/** A version of a block. Empty `bytes` mean a block of zeros. */
export interface BlockContent {
  readonly version: Lsn
  readonly bytes: Uint8Array
}

/** The content of a block, or an error. `stale`: the block was written or trimmed after the request. */
export type ReadOutcome = BlockContent | VolumeError | 'stale'

/** The bytes are valid during the call only. */
export type ReadListener = (block: BlockNumber, outcome: ReadOutcome) => void

export interface PendingReadsOptions {
  readonly blockBytes: number
  /** Replaces the request for blocks that it has. */
  readonly disk?: DiskCache | undefined
  /** Reads neighbouring blocks from a storage node, and calls back once, with at least the first one or an error. */
  readonly request: (first: BlockNumber, count: number, done: (outcome: BlockRun | VolumeError) => void) => void
  /** Gets each block that has not changed during the request. @param count the number of blocks in the request */
  readonly cache: (block: BlockNumber, content: BlockContent, count: number) => void
}

interface PendingRead {
  readonly block: BlockNumber
  isStale: boolean
  readonly listeners: ReadListener[]
}

export class PendingReads {
  /** Reads that are not stale. */
  readonly #pending = new Map<BlockNumber, PendingRead>()
  readonly #options: PendingReadsOptions

  constructor(options: PendingReadsOptions) {
    this.#options = options
  }

  /** @param listener is called once for each block; omit it to read them into the cache */
  read(first: BlockNumber, count: number, listener?: ReadListener): void {
    let run: PendingRead[] = []
    for (let i = 0; i < count; i++) {
      const block = blockNumber(first + i)
      const present = this.#pending.get(block)
      if (present === undefined) {
        const pending: PendingRead = { block, isStale: false, listeners: listener === undefined ? [] : [listener] }
        this.#pending.set(block, pending)
        if (!this.#options.disk?.has(block)) {
          run.push(pending)
          continue
        }
        this.#options.disk.read(block, (found) => {
          if (found === undefined) this.#requestAgain([pending], 1)
          else this.#end(pending, { version: found.lsn, bytes: found.bytes }, count)
        })
      } else if (listener !== undefined) present.listeners.push(listener)
      this.#request(run)
      run = []
    }
    this.#request(run)
  }

  #request(run: readonly PendingRead[]): void {
    const first = run[0]
    if (first === undefined) return
    try {
      this.#options.request(first.block, run.length, (outcome) => this.#complete(run, outcome))
    } catch (error) {
      // There will be no answer, so the next read must send a new request.
      for (const { block } of run) this.#pending.delete(block)
      throw error
    }
  }

  #complete(run: readonly PendingRead[], outcome: BlockRun | VolumeError): void {
    const { count, error } = outcome instanceof VolumeError ? { count: 0, error: outcome } : this.#deliver(run, outcome)
    if (count === run.length) return
    if (error !== undefined && run.length === 1) {
      this.#end(run[0] as PendingRead, error)
      return
    }
    // An error may be caused by a single block, and must not affect the others.
    this.#requestAgain(run.slice(count), error === undefined ? run.length : 1)
  }

  /** @returns the number of blocks that were read, and why there are no more */
  #deliver(run: readonly PendingRead[], blocks: BlockRun): { readonly count: number; readonly error?: VolumeError } {
    let count = 0
    try {
      blocks.forEach(this.#options.blockBytes, (version, bytes, index) => {
        const read = run[index]
        if (read === undefined) return
        count++
        this.#end(read, { version, bytes }, run.length)
      })
      return { count }
    } catch (error) {
      if (error instanceof VolumeError && error.code === 'Corrupt') return { count, error }
      throw error
    }
  }

  /** Requests blocks that were not in an answer. @param countMax the number of blocks in one request */
  #requestAgain(rest: readonly PendingRead[], countMax: number): void {
    let next: PendingRead[] = []
    for (const read of rest) {
      if (read.isStale) this.#end(read, 'stale')
      else next.push(read)
      if (read.isStale || next.length === countMax) {
        this.#request(next)
        next = []
      }
    }
    this.#request(next)
  }

  #end({ block, isStale, listeners }: PendingRead, outcome: ReadOutcome, count = 1): void {
    if (!isStale) {
      this.#pending.delete(block)
      if (outcome !== 'stale' && !(outcome instanceof VolumeError)) this.#options.cache(block, outcome, count)
    }
    for (const listener of listeners) listener(block, isStale ? 'stale' : outcome)
  }

  /** The block was written or trimmed: a pending request will return an older version. */
  markStale(block: BlockNumber): void {
    const pending = this.#pending.get(block)
    if (pending === undefined) return
    pending.isStale = true
    this.#pending.delete(block)
  }

  markRangeStale(first: number, end: number): void {
    for (const block of this.#pending.keys()) if (block >= first && block < end) this.markStale(block)
  }
}
