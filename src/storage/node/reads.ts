/** Answers reads of blocks. Hot path: one message can request neighbouring blocks (`protocol/pages.ts`). */
import { VolumeError } from '../../protocol/errors.ts'
import { ZERO_LSN } from '../../protocol/lsn.ts'
import { decodeRead, encodePage, type ReadRequest } from '../../protocol/message.ts'
import { PagesEncoder, READ_BLOCKS_MAX } from '../../protocol/pages.ts'
import type { NodeContext } from '../context/node-context.ts'
import { readRun } from '../layers/read-block.ts'
import type { Repairs } from '../repair/repairs.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'

const EMPTY = new Uint8Array(0)

export class Reads {
  readonly #node: NodeContext
  readonly #table: SegmentTable
  readonly #repairs: Repairs
  #pages: PagesEncoder | undefined

  constructor(node: NodeContext, table: SegmentTable, repairs: Repairs) {
    this.#node = node
    this.#table = table
    this.#repairs = repairs
  }

  receive(connection: number, body: Uint8Array): void {
    const read = decodeRead(body)
    const segment = this.#table.get(read.volume, read.group)
    this.#node.count('reads')
    try {
      this.#node.reply(connection, this.#answer(read, segment))
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      if (segment !== undefined && error.code === 'Corrupt') segment.noteDamage(error)
      if (segment !== undefined && error.code === 'ReadPointAhead') {
        // The segment or one of its ancestors may be incomplete: gossip finds out.
        for (const each of [segment, ...this.#table.ancestorsOf(segment)]) this.#repairs.requestGossip(each)
      }
      this.#node.reply(
        connection,
        encodePage({ request: read.request, status: error.code, version: ZERO_LSN, bytes: EMPTY }),
      )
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
    if (count > 1) return [this.#readRun(segment, { ...read, minScl })]
    const { lsn, bytes } = segment.read(block, readPoint, minScl)
    return encodePage({ request, status: 'Ok', version: lsn, bytes: bytes ?? EMPTY })
  }

  /** Reads up to a block that cannot be read: the reader will request that one again, and get the error. */
  #readRun(segment: Segment, { request, block, count, readPoint, minScl }: ReadRequest): Uint8Array {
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
