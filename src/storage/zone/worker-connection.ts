/**
 * One connection of a node's thread: decodes received messages, and buffers sent ones.
 *
 * Hot path. A send copies the message once, into the buffer that the kernel reads. Measured: 0.05 us to frame 1 KiB, plus the
 * system call.
 */

import { BROKEN, sendFrom, WOULD_BLOCK } from '../../ipc/socket.ts'
import type { BufferBudget } from '../../protocol/buffer-budget.ts'
import {
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameDecoder,
  PREAMBLE_BYTES,
  partsBytes,
  preamble,
  writeFrame,
} from '../../protocol/framing.ts'
import { libc, NativeBytes } from '../../system/libc.ts'
import type { HostedNode } from './hosted-node.ts'

const OUT_BYTES_MIN = 64 << 10
/** Larger buffers are freed when they are empty. */
const OUT_BYTES_KEPT = 1 << 20

export class Connection {
  readonly id: number
  readonly fd: number
  /** The peer that was dialled; undefined when the other end connected to us. */
  readonly address: string | undefined
  readonly owner: HostedNode
  readonly decoder: FrameDecoder
  /** The connection's index in the `PollSet`. */
  slot = -1
  /** Whether there is something to send in this step. */
  hasOutput = false
  /** Set when the connection has to be closed at the end of the step. */
  closeReason: string | undefined
  /** The nodes that it may bring messages for: its owner, or all of the thread if the other end can share it. */
  users: readonly HostedNode[]

  readonly #budget: BufferBudget
  #out = new NativeBytes(OUT_BYTES_MIN)
  #start = 0
  #end = 0

  constructor(id: number, fd: number, address: string | undefined, owner: HostedNode, budget: BufferBudget) {
    this.id = id
    this.fd = fd
    this.address = address
    this.owner = owner
    this.users = [owner]
    this.#budget = budget
    this.decoder = new FrameDecoder(FRAME_BYTES_MAX, budget)
    this.#out.bytes.set(preamble())
    this.#end = PREAMBLE_BYTES
  }

  /** Fault injection: while only some of its users are cut off, the connection works, and their messages are lost. */
  get isCut(): boolean {
    return this.owner.isCut && this.users.every(({ isCut }) => isCut)
  }

  /** Bytes that the kernel has not accepted yet. */
  get queuedBytes(): number {
    return this.#end - this.#start
  }

  /** Queues one message. False, without an effect, when more than `bytesMax` would wait, or the budget is exhausted. */
  queue(parts: readonly Uint8Array[], bytesMax: number): boolean {
    const bytes = partsBytes(parts)
    const needed = FRAME_HEADER_BYTES + bytes
    if (this.queuedBytes + needed > bytesMax) return false
    if (this.#end + needed > this.#out.bytes.length && !this.#makeRoom(needed)) return false
    this.#end = writeFrame(this.#out.bytes, this.#end, parts, bytes)
    return true
  }

  /** Sends as much as the kernel accepts. False when the connection is broken. */
  flush(): boolean {
    while (this.#start < this.#end) {
      const sent = sendFrom(this.fd, this.#out, this.#start, this.#end)
      if (sent === BROKEN) return false
      if (sent === WOULD_BLOCK) return true
      this.#start += sent
    }
    this.#start = 0
    this.#end = 0
    if (this.#out.bytes.length > OUT_BYTES_KEPT) {
      this.#budget.replace(this.#out.bytes.length, OUT_BYTES_MIN)
      this.#out = new NativeBytes(OUT_BYTES_MIN)
    }
    return true
  }

  close(): void {
    this.decoder.close()
    this.#budget.replace(this.#out.bytes.length, OUT_BYTES_MIN)
    libc.close(this.fd)
  }

  /** False when the budget is exhausted. */
  #makeRoom(needed: number): boolean {
    const waiting = this.#out.bytes.subarray(this.#start, this.#end)
    const length = waiting.length
    if (length + needed <= this.#out.bytes.length / 2) {
      this.#out.bytes.copyWithin(0, this.#start, this.#end)
    } else {
      const grownBytes = Math.max(2 * this.#out.bytes.length, length + needed)
      if (!this.#budget.replace(this.#out.bytes.length, grownBytes)) return false
      const grown = new NativeBytes(grownBytes)
      grown.bytes.set(waiting)
      this.#out = grown
    }
    this.#start = 0
    this.#end = length
    return true
  }
}
