/** A model of the journal's specification. It also keeps the trimmed entries, for the checks. */
import type { Journal } from '../../src/dsql/interface/journal.ts'
import { decodeEntry } from '../../src/dsql/journal/entry-encoding.ts'
import type { Timeline } from '../global/timeline.ts'
import { Violation } from '../oracle.ts'

export type JournalStep = 'writing' | 'written'

export class ModelJournal {
  readonly #timeline: Timeline
  readonly #onStep: (step: JournalStep) => void
  readonly #writeMsMax: number
  readonly entries: Uint8Array[] = []
  trimmed = 0
  /** The ends at which it was opened with all entries trimmed, so that the base had applied them. */
  readonly emptyAt = new Set<number>()
  #epoch = 0
  /** Entries that were sent, but are not durable yet. */
  #underWay: readonly Uint8Array[] = []

  constructor(timeline: Timeline, onStep: (step: JournalStep) => void) {
    this.#timeline = timeline
    this.#onStep = onStep
    this.#writeMsMax = timeline.random.pick([1, 5, 80])
  }

  #delay(): Promise<void> {
    const timeline = this.#timeline
    return new Promise((resolve) => timeline.after(timeline.random.fraction() * this.#writeMsMax, resolve))
  }

  /** Fences the earlier opening, of whose unfinished append a prefix survives. */
  open(): Journal {
    const { random } = this.#timeline
    const epoch = ++this.#epoch
    this.entries.push(...this.#underWay.slice(0, random.between(0, this.#underWay.length)))
    this.#underWay = []
    if (this.trimmed === this.entries.length) this.emptyAt.add(this.trimmed)
    const checkEpoch = (): void => {
      if (epoch !== this.#epoch) throw new Error('the journal is fenced')
    }
    const journal = {
      trimmed: this.trimmed,
      end: this.entries.length,
      append: async (entries: readonly Uint8Array[]) => {
        if (epoch === this.#epoch) this.#underWay = entries
        if (entries.length > 0) this.#onStep('writing')
        await this.#delay()
        checkEpoch()
        this.entries.push(...entries)
        this.#underWay = []
        if (entries.length > 0) this.#onStep('written')
        // The acknowledgement can arrive after another opening.
        await this.#delay()
        journal.end += entries.length
      },
      read: async (after: number) => {
        if (after < journal.trimmed || after >= journal.end)
          this.#timeline.fail(new Violation('only existing entries are read', `${after + 1}`))
        await this.#delay()
        checkEpoch()
        return this.entries.slice(after, Math.min(journal.end, after + random.magnitude(1, 100)))
      },
      // Few entries stand for large ones, after which a recovered adjudicator knows little. Its own entries are small.
      readLast: async () => {
        const last = this.entries[journal.end - 1]
        const count = Math.max(random.pick([0, 2, 1000, 1000]), last && decodeEntry(last).failures ? 1 : 0)
        return this.entries.slice(Math.max(journal.trimmed, journal.end - count), journal.end)
      },
      trim: async (upTo: number) => {
        if (upTo <= journal.trimmed) return
        await this.#delay()
        checkEpoch()
        this.#timeline.count('trim')
        this.trimmed = journal.trimmed = upTo
      },
      close: () => {},
    }
    return journal
  }
}
