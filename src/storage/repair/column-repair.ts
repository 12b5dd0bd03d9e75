/**
 * Repairs the damaged blocks of a full segment: fetches all versions of those blocks from another full member, and replaces
 * its own layers there (docs/decisions/0008-repair-of-single-blocks.md).
 *
 * The peer may have damage as well: it names the blocks that it cannot send, and the next peer is asked for them. So copies
 * with damage in different blocks repair each other.
 */
import { crc32 } from 'node:zlib'
import type { Ancestor, Calls, HistoryAnswer } from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import type { Member } from '../../protocol/group.ts'
import { ZERO_LSN } from '../../protocol/lsn.ts'
import type { NodeContext } from '../context/node-context.ts'
import { type BlockRange, BlockRanges } from '../layers/block-ranges.ts'
import { ColumnWriter } from '../layers/column.ts'
import { HISTORY_PAGE_BYTES, type HistoryCursor, readHistoryPage } from '../layers/history.ts'
import { LAYER_TARGET_BYTES } from '../layers/layer-writer.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'
import type { BackgroundWork } from '../writing/background-work.ts'
import { awaitDetached } from './detached-source.ts'
import { SourcePatience } from './source-patience.ts'

export type ColumnRepairState = 'waiting' | 'asking' | 'done'

/** Peers that could not help are asked again after this time. */
const RETRY_MS = 200

/** Rounds through all peers, about twenty seconds. After that, garbage collection may have removed the ancestor's versions. */
const DETACH_ROUNDS_MAX = 50

/** The blocks that are being fetched. */
interface Column {
  readonly range: BlockRange
  readonly writer: ColumnWriter
  readonly below: Ancestor | null
  readonly generation: number
  cursor: HistoryCursor
  basis: string
  /** The newest answer. */
  answer: HistoryAnswer | undefined
}

const isSame = (a: Ancestor | null, b: Ancestor | null): boolean => a?.volume === b?.volume && a?.lsn === b?.lsn

export class ColumnRepair {
  readonly #segment: Segment
  readonly #node: NodeContext
  readonly #table: SegmentTable
  readonly #work: BackgroundWork
  readonly #rebuild: () => void
  #state: ColumnRepairState = 'waiting'
  #notBeforeMs = 0
  #next = 0
  #source: Member | undefined
  /** Blocks that the current source cannot send. */
  #refused = new BlockRanges()
  #column: Column | undefined
  /** Consecutive sources that could not help. */
  #failures = 0
  readonly #patience = new SourcePatience()

  /** @param rebuild called when only a copy of all layers can help */
  constructor(segment: Segment, node: NodeContext, table: SegmentTable, work: BackgroundWork, rebuild: () => void) {
    this.#segment = segment
    this.#node = node
    this.#table = table
    this.#work = work
    this.#rebuild = rebuild
  }

  get state(): ColumnRepairState {
    return this.#state
  }

  tick(): void {
    if (this.#state === 'waiting' && this.#node.now() >= this.#notBeforeMs) this.#begin()
    if (this.#state === 'asking' && this.#patience.isOver(this.#node.now())) this.#tryNextSource()
  }

  /** Gives up: the segment gets all of its layers from a peer, or is removed. */
  end(): void {
    this.#drop()
    this.#state = 'done'
  }

  #drop(): void {
    this.#column?.writer.discard()
    this.#column = undefined
  }

  /** The source cannot help: the next one is asked after a pause. */
  #tryNextSource(): void {
    this.#drop()
    this.#state = 'waiting'
    this.#notBeforeMs = this.#node.now() + RETRY_MS
    this.#failures++
    if (this.#failures % Math.max(1, this.#sources.length) === 0) this.#node.count('repairsWithoutSource')
  }

  get #sources(): Member[] {
    return this.#segment.peers().filter(({ kind }) => kind === 'full')
  }

  /** Processes an answer. After a failure of the peer or the disk, the next peer is asked. */
  #guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      this.#node.count(`failed${error.code}`)
      this.#tryNextSource()
    }
  }

  #begin(): void {
    const sources = this.#sources
    if (this.#segment.damage.isEmpty) this.#state = 'done'
    else if (sources.length > 0) {
      this.#source = sources[this.#next++ % sources.length]
      this.#refused = new BlockRanges()
      this.#patience.begin(this.#node.now())
      this.#guard(() => this.#continue())
    }
  }

  /** The next damaged blocks that the source may have. */
  #nextRange(): BlockRange | undefined {
    const wanted = new BlockRanges()
    for (const { from, to } of this.#segment.damage) wanted.add(from, to)
    for (const { from, to } of this.#refused) wanted.remove(from, to)
    return wanted.firstFrom(0)
  }

  #continue(): void {
    if (this.#column === undefined) {
      const range = this.#nextRange()
      if (range === undefined) {
        if (this.#segment.damage.isEmpty) this.#state = 'done'
        else this.#tryNextSource()
        return
      }
      this.#column = this.#columnOf(range)
    }
    this.#ask(this.#column)
  }

  #columnOf(range: BlockRange): Column {
    const { layers, below, generation, volume } = this.#segment
    return {
      range,
      writer: new ColumnWriter(layers, range.from, range.to, below === null ? ZERO_LSN : volume.state.base),
      below,
      generation,
      cursor: { block: range.from, after: ZERO_LSN },
      basis: '',
      answer: undefined,
    }
  }

  #ask(column: Column): void {
    this.#state = 'asking'
    const { volume, group, config } = this.#segment
    const argument: Calls['history']['argument'] = {
      volume: volume.state.volume,
      group,
      volumeEpoch: volume.state.epoch,
      membershipEpoch: config.epoch,
      upTo: column.writer.upTo,
      from: column.cursor.block,
      to: column.range.to,
      after: column.cursor.after,
      basis: column.basis,
    }
    const { address } = this.#source as Member
    let isSent = false
    this.#node.peers.transfer(address, {
      method: 'history',
      bytesWanted: HISTORY_PAGE_BYTES,
      isExact: true,
      argument: () => {
        if (this.#column !== column) return undefined
        isSent = true
        this.#patience.noteProgress(this.#node.now())
        return argument
      },
      overdue: () => {
        // A requested page crosses the link in any case, so it is awaited until the call fails.
        if (this.#column === column && !isSent) this.#patience.noteStall(this.#node.now())
      },
      done: (answer) => {
        if (this.#column !== column) return
        this.#patience.noteProgress(this.#node.now())
        this.#guard(() => {
          if ('error' in answer) throw this.#refusedBy(answer.error)
          this.#answered(column, answer.value, answer.attachment)
        })
      },
    })
  }

  #refusedBy(error: VolumeError): VolumeError {
    if (error.code === 'Conflict') this.#work.requestFlush(this.#segment)
    return error
  }

  /** Copies the blocks that the segment reads from an ancestor, as detaching the branch does. False: no ancestor is here. */
  #canDetach(): boolean {
    const segment = this.#segment
    if (segment.volume.state.parent === null || this.#table.ancestorsOf(segment).length === 0) return false
    this.#work.requestMaterialise(segment)
    return true
  }

  #answered(column: Column, answer: HistoryAnswer, page: Uint8Array): void {
    const segment = this.#segment
    if (segment.generation !== column.generation || !isSame(segment.below, column.below))
      throw new VolumeError('Conflict', 'the segment has changed')
    if (!isSame(answer.below, segment.below)) {
      if (answer.below !== null) throw awaitDetached(segment, this.#source as Member, this.#node.peers)
      // A rebuild comes last: it makes this copy useless to its peers, which may have damage as well.
      const mayHelp = this.#failures < DETACH_ROUNDS_MAX * this.#sources.length
      if (mayHelp && this.#canDetach()) throw new VolumeError('Conflict', 'the segment has not been detached yet')
      this.#rebuild()
      return
    }
    if (answer.next < column.cursor.block || answer.next > column.range.to)
      throw new VolumeError('BadRequest', 'the response is about blocks that were not requested')
    if (answer.damaged) {
      this.#refused.add(column.cursor.block, Math.max(answer.next, column.cursor.block + 1))
      this.#install(column, column.cursor.block)
    } else {
      this.#take(column, answer, page)
    }
    this.#continue()
  }

  #take(column: Column, answer: HistoryAnswer, page: Uint8Array): void {
    if (crc32(page) !== answer.crc) throw new VolumeError('Corrupt', 'a page of history was damaged in transit')
    const { range, cursor, writer } = column
    const read = readHistoryPage(page, cursor, { ...range, upTo: writer.upTo })
    const next: HistoryCursor = { block: answer.next, after: answer.after }
    column.answer = answer
    if (next.after > 0 && cursor.after === ZERO_LSN && next.block > range.from) {
      // A block that takes several pages gets a column of its own, so that the blocks before it can be installed already.
      writer.addTrims(read.trims)
      this.#install(column, next.block)
      this.#column = this.#columnOf({ from: next.block, to: range.to })
      return
    }
    if (next.block === cursor.block && next.after <= cursor.after)
      throw new VolumeError('BadRequest', 'a page of history without progress')
    writer.append(read)
    column.cursor = next
    column.basis = answer.basis
    const isFull = writer.bytes >= (this.#segment.layers.setting.layerBytes ?? LAYER_TARGET_BYTES)
    if (next.block === range.to || (isFull && next.after === ZERO_LSN)) this.#install(column, next.block)
  }

  /** Installs the column, with the blocks before `to`. */
  #install(column: Column, to: number): void {
    this.#column = undefined
    const { writer, range, answer } = column
    if (to === range.from || answer === undefined) {
      writer.discard()
      return
    }
    const segment = this.#segment
    try {
      const edit = writer.finish(to)
      if (edit === undefined) throw new VolumeError('Conflict', 'newer records were merged with those of the column')
      this.#work.endCompactionOf(segment)
      // The grant first: versions that the source was allowed to collect must not be readable here either.
      segment.volume.adoptGrant(answer.grant)
      segment.layers.install({ ...edit, collectedTo: answer.collectedTo }, () => segment.persist())
    } catch (error) {
      writer.discard()
      throw error
    }
    segment.damage.remove(range.from, to)
    this.#failures = 0
    this.#node.count('columnsRepaired')
  }
}
