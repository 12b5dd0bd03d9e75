/**
 * Buffers for the replies to reads, which each waiting read needs for itself. They are kept by size: with only large ones, many
 * concurrent reads of single pages would allocate a MiB each, and keep the garbage collector busy.
 */
import { WRITE_BYTES_MAX } from './init.ts'
import type { Reply } from './reply.ts'

/** A page of either engine, the kernel's read-ahead, and the longest read. Each size keeps 8 MiB at most. */
const SIZES = [16 << 10, 128 << 10, WRITE_BYTES_MAX] as const
const SPARE_BYTES_MAX = 8 << 20

const classOf = (dataBytes: number): 0 | 1 | 2 => (dataBytes <= SIZES[0] ? 0 : dataBytes <= SIZES[1] ? 1 : 2)

export class ReadReplies {
  readonly #create: (dataBytes: number) => Reply
  readonly #spare: readonly [Reply[], Reply[], Reply[]] = [[], [], []]

  constructor(create: (dataBytes: number) => Reply) {
    this.#create = create
  }

  take(dataBytes: number): Reply {
    const size = classOf(dataBytes)
    return this.#spare[size].pop() ?? this.#create(SIZES[size])
  }

  /** @param dataBytes as for `take` */
  release(reply: Reply, dataBytes: number): void {
    const size = classOf(dataBytes)
    if (this.#spare[size].length * SIZES[size] < SPARE_BYTES_MAX) this.#spare[size].push(reply)
  }
}
