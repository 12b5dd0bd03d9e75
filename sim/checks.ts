/**
 * The rules that every run must follow, in addition to those that the oracle checks. They describe what users of a
 * volume can observe, and do not depend on how the protocol works.
 */
import type { GroupIndex, Lsn, VolumeId } from '../src/protocol/lsn.ts'
import { volumeName } from '../src/protocol/lsn.ts'
import { Stall, type Timeline, Violation, type VolumeModel } from './oracle.ts'

/** The failure of a run, with the data to investigate it. */
export class SimFailure extends Error {
  readonly seed: number
  readonly virtualMs: number
  readonly trace: readonly string[]
  constructor(seed: number, virtualMs: number, trace: readonly string[], cause: unknown) {
    super(cause instanceof Error ? cause.message : String(cause), { cause })
    this.name = 'SimFailure'
    this.seed = seed
    this.virtualMs = virtualMs
    this.trace = trace
  }
}

const shown = (bytes: Uint8Array): string => Buffer.from(bytes.subarray(0, 16)).toString('hex')

function firstDifference(a: Uint8Array, b: Uint8Array): number {
  for (let i = 0; i < Math.max(a.length, b.length); i++) if (a[i] !== b[i]) return i
  return -1
}

function requireEqual(rule: string, where: string, found: Uint8Array, expected: Uint8Array): void {
  if (Buffer.compare(found, expected) === 0) return
  const at = firstDifference(found, expected)
  throw new Violation(
    rule,
    `${where} differs from byte ${at} on: ${shown(found.subarray(at))} instead of ${shown(expected.subarray(at))}`,
  )
}

/** The result of a read. Empty `data` means a block of zeros. */
export type ReadOutcome = { readonly data: Uint8Array } | { readonly refused: string }

export interface ReadCheck {
  readonly model: VolumeModel
  /** The timeline of a writer that read at its own head; undefined for reads of durable data. */
  readonly timeline?: Timeline
  readonly block: number
  readonly at: Lsn
  readonly source: string
}

/** A read that returns data must return the right data, and only for an existing LSN. */
export function checkRead({ model, timeline, block, at, source }: ReadCheck, outcome: ReadOutcome): void {
  if ('refused' in outcome) return
  const where = `${volumeName(model.id)} block ${block} at ${at}, read by ${source},`
  const may = timeline === undefined ? model.readability(at) : 'must'
  if (may === 'never') throw new Violation('no future LSN is answered with data', where)
  const content = timeline === undefined ? model.block(block, at) : timeline.block(block, at)
  const expected = content ?? new Uint8Array(model.blockBytes)
  const found = outcome.data.length === 0 ? new Uint8Array(model.blockBytes) : outcome.data
  requireEqual('every read equals the model', where, found, expected)
}

/** A node must refuse reads below its cutoff, as it may have deleted those versions. */
export function checkCollected(
  grant: { readonly cutoff: Lsn; readonly pins: readonly Lsn[] },
  at: Lsn,
  outcome: ReadOutcome,
  source: string,
): void {
  if ('refused' in outcome || at >= grant.cutoff || grant.pins.includes(at)) return
  throw new Violation(
    'no collected LSN is answered with data',
    `${source} answered ${at}, below its cutoff ${grant.cutoff}`,
  )
}

/** Checks that each epoch is used by one writer only. */
export class WriterLedger {
  readonly #writers = new Map<string, string>()

  addWriter(volume: VolumeId, epoch: number, writer: string): void {
    const key = `${volumeName(volume)} epoch ${epoch}`
    const other = this.#writers.get(key)
    if (other !== undefined && other !== writer) {
      throw new Violation('one writer per epoch', `${key} was acknowledged to ${other} and to ${writer}`)
    }
    this.#writers.set(key, writer)
  }
}

/** Reads directly from one full copy, while a driver could choose another one. */
export interface FullCopy {
  readonly name: string
  read(block: number, at: Lsn): ReadOutcome
}

export interface GroupCopies {
  readonly model: VolumeModel
  readonly group: GroupIndex
  /** Block numbers in the volume. */
  readonly blocks: readonly number[]
  readonly points: readonly Lsn[]
  readonly copies: readonly FullCopy[]
}

/** After the faults, every full copy must return the model's content of every block at every retained LSN. */
export function checkCopies({ model, group, blocks, points, copies }: GroupCopies): void {
  for (const copy of copies) {
    for (const at of points) {
      if (model.readability(at) !== 'must') continue
      for (const block of blocks) {
        const outcome = copy.read(block, at)
        const where = `${volumeName(model.id)} group ${group} block ${block} at ${at} of ${copy.name}`
        if ('refused' in outcome)
          throw new Violation('every full copy serves what is retained', `${where}: ${outcome.refused}`)
        checkRead({ model, block, at, source: copy.name }, outcome)
      }
    }
  }
}

/** After the faults, all members of a group must have the same log. */
export function checkSameScl(where: string, scls: ReadonlyMap<string, Lsn>): void {
  if (new Set(scls.values()).size <= 1) return
  const list = [...scls].map(([name, scl]) => `${name} ${scl}`).join(', ')
  throw new Violation('all members reach the same SCL', `${where}: ${list}`)
}

/** Tracks operations, which must all end after the faults. */
export class OpenOperations {
  readonly #open = new Map<number, { readonly what: string; readonly sinceMs: number }>()
  #next = 1

  begin(what: string, nowMs: number): number {
    this.#open.set(this.#next, { what, sinceMs: nowMs })
    return this.#next++
  }

  end(operation: number): void {
    this.#open.delete(operation)
  }

  get open(): number {
    return this.#open.size
  }

  /** @throws Violation with the open operations, oldest first */
  requireNoneOpen(nowMs: number): void {
    if (this.#open.size === 0) return
    const oldest = [...this.#open.values()].slice(0, 5)
    const list = oldest.map(({ what, sinceMs }) => `${what} for ${Math.round(nowMs - sinceMs)} ms`).join(', ')
    throw new Stall('there is progress once faults stop', `${this.#open.size} operations did not end: ${list}`)
  }
}
