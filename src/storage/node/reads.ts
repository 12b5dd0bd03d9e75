/** Answers reads of blocks. Hot path: one message can request neighbouring blocks (`protocol/pages.ts`). */
import { VolumeError } from '../../protocol/errors.ts'
import { type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import { decodeRead, encodePage, type ReadRequest } from '../../protocol/message.ts'
import { PagesEncoder, READ_BLOCKS_MAX } from '../../protocol/pages.ts'
import type { NodeContext } from '../context/node-context.ts'
import { type LayerCache, NOT_CACHED } from '../layers/layer-cache.ts'
import { readRun } from '../layers/read-block.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'
import { DeferredReads } from './deferred-reads.ts'

const EMPTY = new Uint8Array(0)

export class Reads {
  readonly #node: NodeContext
  readonly #table: SegmentTable
  readonly #cache: LayerCache
  readonly #onLongRead: () => void
  readonly #deferred = new DeferredReads()
  #pages: PagesEncoder | undefined

  constructor(node: NodeContext, table: SegmentTable, cache: LayerCache, onLongRead: () => void) {
    this.#onLongRead = onLongRead
    this.#node = node
    this.#table = table
    this.#cache = cache
  }

  receive(connection: number, body: Uint8Array): void {
    const read = decodeRead(body)
    this.#node.count('reads')
    if (read.count > READ_BLOCKS_MAX / 2) this.#onLongRead()
    const nowMs = this.#node.now()
    if (this.#serve(connection, read, nowMs, nowMs) !== undefined) this.#node.count('deferredReads')
  }

  /** Retries the deferred reads that are due. @returns when the next one is */
  retry(): number {
    const deferred = this.#deferred
    if (deferred.retryAtMs === Number.POSITIVE_INFINITY) return deferred.retryAtMs
    const nowMs = this.#node.now()
    for (const { connection, read, receivedAtMs, offset } of deferred.takeDue(nowMs))
      deferred.noteRetry(this.#serve(connection, read, receivedAtMs, nowMs) !== offset)
    return deferred.retryAtMs
  }

  /** Answers a read, or defers it. A retry checks everything again. @returns the offset that it waits for */
  #serve(connection: number, read: ReadRequest, receivedAtMs: number, nowMs: number): number | undefined {
    const cache = this.#cache
    const segment = this.#table.get(read.volume, read.group)
    try {
      this.#node.reply(connection, this.#answerAtOnce(read, segment, this.#deferred.mayDefer(receivedAtMs, nowMs)))
    } catch (error) {
      if (error === NOT_CACHED) {
        this.#deferred.add({ connection, read, receivedAtMs, offset: cache.missedOffset }, this.#node.now())
        return cache.missedOffset
      }
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      if (segment !== undefined && error.code === 'Corrupt') segment.noteDamage(error)
      this.#node.reply(
        connection,
        encodePage({ request: read.request, status: error.code, version: ZERO_LSN, bytes: EMPTY }),
      )
    }
    return undefined
  }

  /** @throws NOT_CACHED if `mayDefer` */
  #answerAtOnce(read: ReadRequest, segment: Segment | undefined, mayDefer: boolean): readonly Uint8Array[] {
    this.#cache.defersMisses = mayDefer
    try {
      return this.#answer(read, segment)
    } finally {
      this.#cache.defersMisses = false
    }
  }

  /** @returns the message. @throws VolumeError if the first block cannot be read */
  #answer(read: ReadRequest, segment: Segment | undefined): readonly Uint8Array[] {
    const { request, block, count, volumeEpoch, readPoint } = read
    if (segment === undefined) throw this.#table.missing(read.volume, read.group)
    const { fencedEpoch, state } = segment.volume
    if (volumeEpoch > 0 && volumeEpoch < fencedEpoch)
      throw new VolumeError('StaleVolumeEpoch', 'a newer writer has the volume')
    if (read.membershipEpoch < segment.config.epoch) throw new VolumeError('StaleMembership', 'the group has changed')
    if (block >= state.blocksPerGroup) throw new VolumeError('BadRequest', 'no such block')
    if (count === 0) throw new VolumeError('BadRequest', 'a read of no blocks')
    // The SCL proves nothing before the node knows the reader's epoch: it may count records that this epoch has annulled.
    const minScl = volumeEpoch > state.epoch ? null : read.minScl
    if (count > 1 || read.wantsPages) return [this.#readRun(segment, read, minScl)]
    const { lsn, bytes } = segment.read(block, readPoint, minScl)
    return encodePage({ request, status: 'Ok', version: lsn, bytes: bytes ?? EMPTY })
  }

  /** Reads up to a block that cannot be read: the reader will request that one again, and get the error. */
  #readRun(segment: Segment, { request, block, count, readPoint }: ReadRequest, minScl: Lsn | null): Uint8Array {
    segment.checkReadable(readPoint, minScl)
    segment.volume.checkReadPoint(readPoint)
    const end = Math.min(block + Math.min(count, READ_BLOCKS_MAX), segment.volume.state.blocksPerGroup)
    this.#pages ??= new PagesEncoder()
    const pages = this.#pages
    pages.start()
    try {
      readRun(segment.blocks, block, end, readPoint, (version, flags, payload) => pages.add(version, flags, payload))
    } catch (error) {
      if (pages.isEmpty || !(error instanceof VolumeError) || error.family === 'invariant') throw error
    }
    return pages.finish(request)
  }
}
