/**
 * Applies pieces of a source's log to the volume of a secondary, with LSNs of its own.
 *
 * Each mini-transaction here consists of whole mini-transactions of the source, and stores the position behind the last one. So at
 * every LSN the volume has a state that the source has had, and says which. A large piece becomes several mini-transactions.
 */
import { applyRecord } from '../../protocol/delta.ts'
import { type BlockNumber, blockNumber, volumeName } from '../../protocol/lsn.ts'
import { controlWallClockMs, RecordKind, type RedoRecord, trimCount } from '../../protocol/record.ts'
import type { VolumeWriter } from '../../volume/writing/writer.ts'
import { isSamePoint, type Piece, type SourcePosition, type Takeover } from './piece-source.ts'
import { POSITION_BLOCK, positionChange, readPosition } from './position-block.ts'
import { SecondaryError } from './secondary-error.ts'

/** 2 MiB of blocks. Larger mini-transactions would delay other volumes on the same nodes. */
const BATCH_CHANGES_MAX = 256

export type AppliedVolume = Pick<VolumeWriter, 'volume' | 'read' | 'write' | 'sync'>

export interface ApplierOptions {
  /** The lowest term that is accepted, if the volume does not have a higher one. */
  readonly term: number
  /** The changes in one mini-transaction, unless one of the source has more. */
  readonly batchChangesMax?: number
}

interface Trim {
  readonly trim: BlockNumber
  readonly count: number
}

const contains = ({ trim, count }: Trim, block: number): boolean => block >= trim && block < trim + count

/** The position of a volume that has the content of a takeover, in the terms of the new primary. */
export const positionAfter = ({ term, to, timeMs }: Takeover): SourcePosition => ({ ...to, term, timeMs })

export function checkTerm(term: number, termMin: number): void {
  if (term < termMin)
    throw new SecondaryError('OldTerm', `the source is the primary of term ${term}, but term ${termMin} has begun`)
}

/** @throws SecondaryError `Gap` */
function checkContinues(position: SourcePosition, { records, to, isBranch }: Piece): void {
  const refuse = (problem: string): never => {
    throw new SecondaryError('Gap', `the log of ${volumeName(position.volume)} ${problem}`)
  }
  if (to.volume !== position.volume && !(isBranch && records.length === 0))
    refuse(`cannot be continued with that of ${volumeName(to.volume)}`)
  let last = position.lsn
  for (const { prevVolume, lsn } of records) {
    if (prevVolume !== last || lsn <= last)
      refuse(`is applied up to ${last}, but the next record follows ${prevVolume}`)
    last = lsn
  }
  if (last !== to.lsn || (records.at(-1)?.toCpl ?? 0) !== 0) refuse(`has a piece that does not end at ${to.lsn}`)
}

export class PieceApplier {
  readonly #volume: AppliedVolume
  readonly #options: ApplierOptions
  #position: SourcePosition

  private constructor(volume: AppliedVolume, position: SourcePosition, options: ApplierOptions) {
    this.#volume = volume
    this.#position = position
    this.#options = options
  }

  /** Continues at the position in a volume that was just opened. @throws SecondaryError `Empty`, `Promoted`; VolumeError */
  static async open(volume: AppliedVolume, options: ApplierOptions): Promise<PieceApplier> {
    const stored = await readPosition(volume)
    if (stored === undefined) throw new SecondaryError('Empty', 'the volume has no base backup of its source')
    if (stored.takeover !== undefined) throw new SecondaryError('Promoted', 'the volume was promoted')
    return new PieceApplier(volume, stored.position, options)
  }

  /** The position that was appended. It is durable after `sync`. */
  get position(): SourcePosition {
    return this.#position
  }

  /** @returns a position that is durable @throws VolumeError `Fenced`, `Closed` */
  async sync(): Promise<SourcePosition> {
    const position = this.#position
    await this.#volume.sync()
    return position
  }

  /** Continues with the log of a new primary, if that took over exactly what this volume has. Otherwise it does nothing. */
  async adopt(takeover: Takeover): Promise<void> {
    if (isSamePoint(this.#position, takeover.from) && takeover.term >= this.#position.term)
      await this.#write([], positionAfter(takeover))
  }

  /**
   * Appends a piece. Call it again only when it has resolved; after an error, continue at `position`.
   * @throws SecondaryError `Gap`, `OldTerm`, without any change; VolumeError
   */
  async apply(piece: Piece): Promise<void> {
    const { records, to } = piece
    checkTerm(to.term, Math.max(this.#position.term, this.#options.term))
    checkContinues(this.#position, piece)
    const end = { ...to, timeMs: Math.max(to.timeMs, this.#position.timeMs) }
    // An idle source only advances the time, which is not worth a write.
    if (records.length === 0 && to.term === this.#position.term && to.mark === this.#position.mark) this.#position = end
    else if (records.length === 0) await this.#write([], end)
    for (const batch of this.#batches(records)) {
      const { lsn } = batch.at(-1) as RedoRecord
      const time = batch.findLast(({ kind }) => kind === RecordKind.CONTROL)
      const timeMs = Math.max(this.#position.timeMs, time === undefined ? 0 : controlWallClockMs(time.payload))
      await this.#write(batch, lsn === to.lsn ? end : { ...this.#position, term: to.term, lsn, timeMs })
    }
  }

  #blockOf({ group, block }: RedoRecord): BlockNumber {
    return blockNumber(group * this.#volume.volume.blocksPerGroup + block)
  }

  /** Divides records between mini-transactions of the source. */
  *#batches(records: readonly RedoRecord[]): Generator<readonly RedoRecord[]> {
    const { batchChangesMax = BATCH_CHANGES_MAX } = this.#options
    const blocks = new Set<number>()
    let trims = 0
    let first = 0
    for (let begin = 0, end = 1; end <= records.length; end++) {
      if (records[end - 1]?.toCpl !== 0) continue
      if (begin > first && blocks.size + trims + end - begin > batchChangesMax) {
        yield records.slice(first, begin)
        blocks.clear()
        trims = 0
        first = begin
      }
      for (; begin < end; begin++) {
        const record = records[begin] as RedoRecord
        if (record.kind === RecordKind.TRIM) trims++
        else if (record.kind !== RecordKind.CONTROL) blocks.add(this.#blockOf(record))
      }
    }
    if (first < records.length) yield records.slice(first)
  }

  /** Reads the blocks whose first record is a delta, all at once. */
  async #readBases(records: readonly RedoRecord[]): Promise<Map<BlockNumber, Uint8Array>> {
    const firstKinds = new Map<BlockNumber, RecordKind>()
    for (const record of records) {
      const isChange = record.kind === RecordKind.FULL || record.kind === RecordKind.DELTA
      if (isChange && !firstKinds.has(this.#blockOf(record))) firstKinds.set(this.#blockOf(record), record.kind)
    }
    const needed = [...firstKinds].filter(([, kind]) => kind === RecordKind.DELTA)
    return new Map(await Promise.all(needed.map(async ([block]) => [block, await this.#volume.read(block)] as const)))
  }

  async #write(records: readonly RedoRecord[], position: SourcePosition): Promise<void> {
    const { blockBytes } = this.#volume.volume
    const changed = await this.#readBases(records)
    const trims: Trim[] = []
    for (const record of records) {
      if (record.kind === RecordKind.CONTROL) continue
      const block = this.#blockOf(record)
      if (record.kind === RecordKind.TRIM) {
        const trim = { trim: block, count: trimCount(record.payload) }
        for (const each of changed.keys()) if (contains(trim, each)) changed.delete(each)
        trims.push(trim)
        continue
      }
      // A block that is missing was trimmed, or is replaced by the record.
      const bytes = changed.get(block) ?? new Uint8Array(blockBytes)
      applyRecord(record, bytes)
      changed.set(block, bytes)
    }
    // The source has a position too, if it is or was a secondary.
    changed.delete(POSITION_BLOCK)
    const blocks = [...changed].sort(([a], [b]) => a - b).map(([block, bytes]) => ({ block, bytes }))
    await this.#volume.write([...trims, ...blocks, positionChange({ position }, blockBytes)])
    this.#position = position
  }
}
