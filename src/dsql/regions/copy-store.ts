/**
 * Stores one region's copy of a replicated journal in a local journal, which can only be appended to. Each record there is an entry
 * or a *state*: the terms, and the records that hold the entries. So deleting the last entries only takes a new state.
 *
 * A record begins with the number of the last state (a double, little endian), which in a state is its own.
 */
import type { Journal, Position } from '../interface/journal.ts'
import type { Terms } from './replication.ts'
import { FIRST_HISTORY } from './term-history.ts'

/** The entries behind `after` are in the records behind `record`, up to the next run. */
interface Run {
  readonly after: Position
  readonly record: number
}

interface State {
  readonly version: 1
  readonly terms: Terms
  readonly trimmed: Position
  /** Sorted by position. The last one begins behind the state itself. */
  readonly runs: readonly Run[]
}

const POINTER_BYTES = 8
/** Record 0 does not exist, and stands for this state. */
const FIRST_STATE: State = {
  ...{ version: 1, trimmed: 0, runs: [{ after: 0, record: 0 }] },
  terms: { term: 0, votedFor: null, history: FIRST_HISTORY },
}

function recordOf(stateRecord: number, content: Uint8Array): Uint8Array {
  const record = Buffer.allocUnsafe(POINTER_BYTES + content.length)
  record.writeDoubleLE(stateRecord)
  record.set(content, POINTER_BYTES)
  return record
}

const contentOf = (record: Uint8Array): Uint8Array => record.subarray(POINTER_BYTES)

/** Changes must not overlap. Reads may overlap with those that leave their entries alone. */
export class CopyStore {
  readonly #records: Journal
  #state: State

  private constructor(records: Journal, state: State) {
    this.#records = records
    this.#state = state
  }

  static async open(records: Journal): Promise<CopyStore> {
    const read = async (number: number) => Buffer.from((await records.read(number - 1, 1))[0] as Uint8Array)
    const stateRecord = records.end === 0 ? 0 : (await read(records.end)).readDoubleLE()
    if (stateRecord === 0) return new CopyStore(records, FIRST_STATE)
    const state = JSON.parse((await read(stateRecord)).toString('utf8', POINTER_BYTES)) as State
    if (state.version !== 1) throw new Error(`the journal has format ${state.version}: upgrade Borealis`)
    return new CopyStore(records, state)
  }

  get terms(): Terms {
    return this.#state.terms
  }

  get trimmed(): Position {
    return this.#state.trimmed
  }

  get isFull(): boolean {
    return this.#records.isFull === true
  }

  get #lastRun(): Run {
    return this.#state.runs.at(-1) as Run
  }

  get end(): Position {
    const { after, record } = this.#lastRun
    return after + this.#records.end - record
  }

  append(entries: readonly Uint8Array[]): Promise<void> {
    return this.#records.append(entries.map((entry) => recordOf(this.#lastRun.record, entry)))
  }

  async #putState(terms: Terms, trimmed: Position, end: Position): Promise<void> {
    const record = this.#records.end + 1
    const all = [...this.#state.runs.filter(({ after }) => after < end), { after: end, record }]
    const runs = all.slice(all.findLastIndex(({ after }) => after <= trimmed))
    const state: State = { version: 1, terms, trimmed, runs }
    await this.#records.append([recordOf(record, Buffer.from(JSON.stringify(state)))])
    this.#state = state
  }

  /** Stores the terms, and deletes the entries behind `end`: both or neither. */
  save(terms: Terms, end: Position): Promise<void> {
    return this.#putState(terms, this.trimmed, end)
  }

  async trim(upTo: Position): Promise<void> {
    await this.#putState(this.terms, upTo, this.end)
    const { after, record } = this.#state.runs[0] as Run
    const unused = Math.min(record + upTo - after, this.#lastRun.record - 1)
    if (unused > this.#records.trimmed) await this.#records.trim(unused)
  }

  /** Reads at least one of the entries behind `position`, and about `bytesMax` at most. */
  async read(position: Position, bytesMax: number): Promise<Uint8Array[]> {
    const { runs } = this.#state
    const index = runs.findLastIndex(({ after }) => after <= position)
    const { after, record } = runs[index] as Run
    const end = runs[index + 1]?.after ?? this.end
    const records = await this.#records.read(record + position - after, bytesMax)
    return records.slice(0, end - position).map(contentOf)
  }

  /** Reads the last entries: about `bytesMax` at most. It must not overlap with a change. */
  async readLast(bytesMax: number): Promise<Uint8Array[]> {
    const { runs, trimmed } = this.#state
    const [recordsEnd, end] = [this.#records.end, this.end]
    const records = await this.#records.readLast(bytesMax)
    const before = recordsEnd - records.length
    return runs
      .flatMap(({ after, record }, index) => {
        const indexOf = (position: Position): number => Math.max(0, record + position - after - before)
        return records.slice(indexOf(Math.max(after, trimmed)), indexOf(runs[index + 1]?.after ?? end))
      })
      .map(contentOf)
  }
}
