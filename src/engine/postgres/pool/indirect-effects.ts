/**
 * Tells a session what its statements may do through functions. The catalog cannot be checked inside a client's transaction, so the
 * texts are kept until its end, and searched again if the stateful names turn out to have changed.
 *
 * Hot path of `npm run bench -- pool`.
 */
import type { DatabaseCatalog } from './database-catalog.ts'
import type { PooledServer } from './pooled-server.ts'
import { ANY_NAME } from './routine-bodies.ts'
import type { StatefulNames } from './stateful-names.ts'
import { type Effects, NO_EFFECTS } from './statement-effects.ts'

/** A transaction with more text counts as having used every name that has changed. */
const KEPT_CHARS_MAX = 1 << 18
/** Finds the words before parentheses outside of strings. */
const CALLS = /'[^']*'|\((?<=(\w{1,63})"?\s{0,9}\()/g

interface Transaction {
  /** The names at its start. */
  readonly names: StatefulNames
  readonly texts: string[]
  chars: number
  newCalls: Set<string> | undefined
}

export class IndirectEffects {
  readonly #onEffects: (effects: Effects) => void
  readonly #onDefinitions: () => void
  readonly #loginMs = performance.now()
  #transaction: Transaction | undefined

  /** @param onDefinitions called when the session's DDL has changed a definition */
  constructor(onEffects: (effects: Effects) => void, onDefinitions: () => void) {
    this.#onDefinitions = onDefinitions
    this.#onEffects = onEffects
  }

  #report(effects: Effects): void {
    if (effects !== NO_EFFECTS) this.#onEffects(effects)
  }

  /** Called for each text that is about to run, with its own effects. */
  note(catalog: DatabaseCatalog, sql: string, { traits }: Effects): void {
    const text = traits.has('any-relation') ? `${sql} ${ANY_NAME}` : sql
    this.#report(catalog.names.effectsOf(text))
    this.#transaction ??= { names: catalog.names, texts: [], chars: 0, newCalls: undefined }
    const transaction = this.#transaction
    if (text === '' || text === transaction.texts.at(-1)) return
    transaction.chars += text.length
    if (transaction.chars > KEPT_CHARS_MAX) return
    transaction.texts.push(text)
    for (let match = CALLS.exec(text); match !== null; match = CALLS.exec(text))
      if (match[1] !== undefined && !catalog.knowsCall(match[1]))
        transaction.newCalls = (transaction.newCalls ?? new Set<string>()).add(match[1])
  }

  /** @returns undefined if all effects of the transaction are reported; otherwise a check that reports the rest */
  endTransaction(server: PooledServer, hasRunDdl: boolean): (() => Promise<void>) | undefined {
    const transaction = this.#transaction
    if (transaction === undefined) return undefined
    this.#transaction = undefined
    const { catalog } = server
    const isUnfamiliar = hasRunDdl || transaction.newCalls !== undefined || transaction.chars > KEPT_CHARS_MAX
    const sinceMs = isUnfamiliar ? performance.now() : catalog.dueSince(this.#loginMs)
    if (sinceMs !== undefined) return () => this.#check(server, sinceMs, transaction, hasRunDdl)
    this.#searchAgain(catalog, transaction)
    return undefined
  }

  /** @throws Error if the connection has ended */
  async #check(server: PooledServer, sinceMs: number, transaction: Transaction, hasRunDdl: boolean): Promise<void> {
    const failure = await server.checkCatalog(sinceMs)
    if (failure === undefined) server.catalog.addCalls(transaction.newCalls ?? [])
    else this.#report({ ...NO_EFFECTS, unseenState: `a catalog that cannot be read (${failure.code})` })
    if (hasRunDdl && (failure !== undefined || server.catalog.names !== transaction.names)) this.#onDefinitions()
    this.#searchAgain(server.catalog, transaction)
  }

  #searchAgain({ names }: DatabaseCatalog, transaction: Transaction): void {
    if (names === transaction.names) return
    if (transaction.chars > KEPT_CHARS_MAX) this.#report(names.effectsSince(transaction.names))
    else for (const text of transaction.texts) this.#report(names.effectsOf(text))
  }
}
