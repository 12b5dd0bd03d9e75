/** The state of sequences in one session: the values that it has taken from the journal, and those that it has returned. */
import { SqlStateError, sqlError } from '../rules/errors.ts'
import type { ActionResult, CatalogAction } from './actions.ts'

export interface SequenceName {
  /** The OID on this server. */
  readonly oid: string
  readonly name: string
}

export interface SequenceDependencies {
  readonly submit: (action: CatalogAction) => Promise<ActionResult>
  /** Returns a number that changes whenever this server applies a `setval` of the sequence. */
  readonly resetCount: (oid: string) => number
}

interface Block {
  /** Changes with `ALTER SEQUENCE` and `setval`, which make the rest of the block void. */
  readonly version: string
  readonly increment: bigint
  next: bigint
  left: bigint
}

/**
 * Each value of `CACHE 1` costs an entry in the journal. A transaction that has used many values takes a quarter as many at
 * once, so 3,000 rows need about 40 entries. The session uses the rest later, or it becomes a gap.
 */
const BULK = { afterValues: 16, divisor: 4, countMax: 256 }

const undefinedValue = (subject: string): SqlStateError =>
  sqlError('55000', `${subject} is not yet defined in this session`)

export class SequenceSession {
  readonly #dependencies: SequenceDependencies
  readonly #blocks = new Map<string, Block>()
  readonly #current = new Map<string, string>()
  #lastOid: string | undefined
  #transaction = { id: '', used: new Map<string, number>() }

  constructor(dependencies: SequenceDependencies) {
    this.#dependencies = dependencies
  }

  /** @param file the file of the sequence's relation, which `ALTER SEQUENCE` changes */
  async nextval(sequence: SequenceName, file: string, transaction: string): Promise<string> {
    const { oid, name } = sequence
    if (this.#transaction.id !== transaction) this.#transaction = { id: transaction, used: new Map() }
    const used = this.#transaction.used.get(oid) ?? 0
    this.#transaction.used.set(oid, used + 1)
    const version = `${file} ${this.#dependencies.resetCount(oid)}`
    let block = this.#blocks.get(oid)
    if (block === undefined || block.version !== version || block.left === 0n) {
      const wanted = used < BULK.afterValues ? 1 : Math.min(Math.floor(used / BULK.divisor), BULK.countMax)
      const { first, count, increment } = await this.#run(oid, { kind: 'take-values', sequence: name, count: wanted })
      block = { version, increment: BigInt(`${increment}`), next: BigInt(`${first}`), left: BigInt(`${count}`) }
      this.#blocks.set(oid, block)
    }
    const value = `${block.next}`
    block.next += block.increment
    block.left--
    this.#current.set(oid, value)
    this.#lastOid = oid
    return value
  }

  async setval({ oid, name }: SequenceName, value: string, isCalled: boolean): Promise<string> {
    await this.#run(oid, { kind: 'set-value', sequence: name, value, isCalled })
    if (isCalled) this.#current.set(oid, value)
    return value
  }

  currval({ oid, name }: SequenceName): string {
    const value = this.#current.get(oid)
    if (value === undefined) throw undefinedValue(`currval of sequence "${name}"`)
    return value
  }

  lastval(): string {
    const value = this.#current.get(this.#lastOid ?? '')
    if (value === undefined) throw undefinedValue('lastval')
    return value
  }

  async #run(oid: string, action: CatalogAction): Promise<ActionResult> {
    const result = await this.#dependencies.submit(action)
    // The sequence was dropped or renamed in the meantime.
    if (result.oid !== oid) throw new SqlStateError('schemaConflict')
    return result
  }
}
