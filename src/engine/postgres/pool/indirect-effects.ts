/**
 * Tells a session what its statements may do through functions. DDL may have bypassed the pool, so a transaction stays *unchecked*
 * until a check of the catalog that began after its end. If the catalog has changed, its texts are searched again.
 *
 * Hot path of `npm run bench -- pool`.
 */
import { type CatalogScan, routineNames } from './catalog-scan.ts'
import { stateLost, writeLost } from './client-errors.ts'
import type { DatabaseCatalog } from './database-catalog.ts'
import type { PooledServer } from './pooled-server.ts'
import { callsIn } from './reads/statement-needs.ts'
import { audit, type RoutedReads } from './routed-reads.ts'
import type { StatefulNames } from './stateful-names.ts'
import { ANY_STATE, type Effects, joinEffects, NO_EFFECTS } from './statement-effects.ts'
import { ANY_NAME } from './texts/routine-bodies.ts'

/** More text is checked at once. A single transaction with more counts as having used every name that has changed. */
const KEPT_CHARS_MAX = 1 << 18
/** The memory for a transaction, beside its texts. */
const TRANSACTION_CHARS = 32
/** Finds the words before parentheses outside of strings. */
const CALLS = /'[^']*'|\((?<=(\w{1,63})"?\s{0,9}\()/g

/** The errors of a statement that has not run, whose functions need not exist. */
const NOT_RUN = /^(?:42|3F|25P02)/
/** Other names may differ between the client's text and the catalog. */
const PLAIN_NAME = /^\w{1,63}$/

/** A deferred trigger counts as a part of the statement that has queued it. */
const CALLS_NO_FUNCTION = /^(?:set|reset|show|begin|commit|rollback|discard|deallocate)\b[^;]*;?$/i

interface NewCalls {
  /** The words before parentheses that the catalog does not know. */
  readonly words: Set<string>
  /** The routines that their statements call, and those of them in the current batch and in batches that have run. */
  readonly routines: Set<string>
  readonly sent: string[]
  readonly run: Set<string>
}

interface Transaction {
  /** The catalog as it was known at its start. */
  readonly scan: CatalogScan
  readonly texts: string[]
  chars: number
  newCalls: NewCalls | undefined
  endedMs: number
  /** Whether it is certain to have only read. */
  isVerified: boolean
  readonly reads: Omit<RoutedReads, 'basis'>[]
}

/** A read defines only the variables in the SET clauses of its functions, whose names are constant. */
const effectsOfRead = ({ variables }: Effects): Effects =>
  variables.length === 0
    ? NO_EFFECTS
    : { ...NO_EFFECTS, variables: variables.filter((name) => typeof name === 'string') }

/** Returns the effects that a transaction has by `names`, and did not have by the names at its start. */
function gainedEffects({ scan, texts, chars }: Transaction, names: StatefulNames): Effects {
  if (chars > KEPT_CHARS_MAX) return names.effectsSince(scan.names)
  return texts.reduce((all, text) => {
    const [former, effects] = [scan.names.effectsOf(text), names.effectsOf(text)]
    return joinEffects(former, effects) === former ? all : joinEffects(all, effects)
  }, NO_EFFECTS)
}

export class IndirectEffects {
  readonly #onEffects: (effects: Effects) => void
  readonly #onDefinitions: () => void
  #transaction: Transaction | undefined
  /** The oldest first. All have run on one connection. */
  readonly #unchecked: Transaction[] = []
  #uncheckedChars = 0
  /** The reads of checked transactions that were concurrent with DDL. */
  readonly #unaudited = new Set<string>()

  /** @param onDefinitions called when DDL has changed a definition that the session depends on */
  constructor(onEffects: (effects: Effects) => void, onDefinitions: () => void) {
    this.#onDefinitions = onDefinitions
    this.#onEffects = onEffects
  }

  get hasUnchecked(): boolean {
    return this.#unchecked.length > 0 || this.#unaudited.size > 0
  }

  #report(effects: Effects): void {
    if (effects !== NO_EFFECTS) this.#onEffects(effects)
  }

  /** Called for each text that is about to run, with its own effects. @param isRead whether it is known to only read */
  note(catalog: DatabaseCatalog, sql: string, { traits }: Effects, isRead: boolean): void {
    if (CALLS_NO_FUNCTION.test(sql)) return
    const text = traits.has('any-relation') ? `${sql} ${ANY_NAME}` : sql
    const effects = catalog.names.effectsOf(text)
    this.#report(isRead ? effectsOfRead(effects) : effects)
    this.#transaction ??= {
      scan: catalog.scan,
      texts: [],
      chars: TRANSACTION_CHARS,
      newCalls: undefined,
      endedMs: 0,
      isVerified: false,
      reads: [],
    }
    const transaction = this.#transaction
    if (text === '' || text === transaction.texts.at(-1)) return
    transaction.chars += text.length
    if (transaction.chars > KEPT_CHARS_MAX) return
    transaction.texts.push(text)
    if (isRead) return
    let calls: NewCalls | undefined
    for (let match = CALLS.exec(text); match !== null; match = CALLS.exec(text)) {
      if (match[1] === undefined || catalog.knowsCall(match[1])) continue
      calls = transaction.newCalls ??= { words: new Set(), routines: new Set(), sent: [], run: new Set() }
      calls.words.add(match[1])
    }
    calls?.sent.push(...callsIn(sql).filter((name) => PLAIN_NAME.test(name) && !name.includes(ANY_NAME)))
  }

  noteReads({ queries, versions }: RoutedReads, isVerified: boolean): void {
    if (this.#transaction === undefined) return
    this.#transaction.isVerified = isVerified
    this.#transaction.reads.push({ queries, versions })
  }

  endBatch(errorCode = ''): void {
    const calls = this.#transaction?.newCalls
    if (calls === undefined) return
    for (const name of calls.sent.splice(0)) {
      calls.routines.add(name)
      if (!NOT_RUN.test(errorCode)) calls.run.add(name)
    }
  }

  /** Reports a routine that was created, run and dropped between two checks. It may have left any state. */
  async #checkCalls(server: PooledServer, { words, routines, run }: NewCalls, former: CatalogScan): Promise<void> {
    const missing = await server.catalog.missing(routines, (sql) => server.query(sql))
    if (missing.size === 0) return server.catalog.addCalls(words)
    const [name] = missing.intersection(run).difference(routineNames(former))
    if (name !== undefined) this.#report({ ...ANY_STATE, unseenState: `${name}(), which no longer exists` })
  }

  /** @returns a check, if the session should not wait for a later one */
  endTransaction(server: PooledServer, hasRunDdl: boolean): (() => Promise<void>) | undefined {
    const transaction = this.#transaction
    if (transaction === undefined) return undefined
    this.#transaction = undefined
    const { catalog } = server
    transaction.endedMs = performance.now()
    this.#unchecked.push(transaction)
    this.#uncheckedChars += transaction.chars
    this.#searchAgain(catalog)
    const isUrgent = hasRunDdl || transaction.newCalls !== undefined || this.#uncheckedChars > KEPT_CHARS_MAX
    if (!isUrgent && this.#unaudited.size === 0 && !catalog.isDue) return undefined
    return async () => {
      await this.check(server)
      const { newCalls, scan, endedMs } = transaction
      if (newCalls !== undefined && catalog.checkedAtMs >= endedMs) await this.#checkCalls(server, newCalls, scan)
      if (hasRunDdl && catalog.scan !== scan) this.#onDefinitions()
    }
  }

  /**
   * Reports the remaining effects of all unchecked transactions.
   * @param server has run them @returns whether it has found any @throws Error if `server` has ended, or a write may be lost
   */
  async check(server: PooledServer): Promise<boolean> {
    const failure = await server.checkCatalog(this.#unchecked.at(-1)?.endedMs ?? 0)
    if (failure === undefined) {
      const hasGained = this.#searchAgain(server.catalog)
      if (!(await this.#audit(server))) throw writeLost()
      return hasGained
    }
    this.#take(this.#unchecked.length, server.catalog.scan)
    this.#onDefinitions()
    this.#report({ ...NO_EFFECTS, unseenState: `a catalog that cannot be read (${failure.code})` })
    return true
  }

  /**
   * Checks the transactions of a connection that has been closed.
   * @returns the error that ends the session, if state or a write may be lost @throws Error if `server` has ended too
   */
  async checkElsewhere(server: PooledServer): Promise<Error | undefined> {
    const failure = await server.checkCatalog(this.#unchecked.at(-1)?.endedMs ?? 0)
    const { versions, names } = server.catalog.scan
    const hasGained = (each: Transaction): boolean =>
      !each.isVerified && each.scan.versions !== versions && gainedEffects(each, names) !== NO_EFFECTS
    if (this.#take(this.#unchecked.length, server.catalog.scan).some(hasGained) || failure !== undefined)
      return stateLost()
    return (await this.#audit(server)) ? undefined : writeLost()
  }

  async #audit(server: PooledServer): Promise<boolean> {
    const hasPassed = await audit(server, this.#unaudited)
    this.#unaudited.clear()
    return hasPassed
  }

  #take(count: number, scan: CatalogScan): Transaction[] {
    const taken = this.#unchecked.splice(0, count)
    for (const { chars, reads } of taken) {
      this.#uncheckedChars -= chars
      for (const { versions, queries } of reads)
        if (versions !== scan.versions) for (const sql of queries) this.#unaudited.add(sql)
    }
    return taken
  }

  /** Handles the transactions that have ended before the latest check. @returns whether any has gained effects */
  #searchAgain({ checkedAtMs, scan }: DatabaseCatalog): boolean {
    let count = 0
    while (count < this.#unchecked.length && this.#unchecked[count]!.endedMs <= checkedAtMs) count++
    if (count === 0) return false
    let hasGained = false
    for (const transaction of this.#take(count, scan)) {
      if (transaction.scan.versions === scan.versions) continue
      const effects = gainedEffects(transaction, scan.names)
      const gained = transaction.isVerified ? effectsOfRead(effects) : effects
      hasGained ||= gained !== NO_EFFECTS
      // The definition that has run may have been replaced again.
      this.#report(joinEffects(ANY_STATE, gained))
    }
    if (hasGained) this.#onDefinitions()
    return hasGained
  }
}
