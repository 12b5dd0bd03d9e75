/**
 * The SQL that a session has run on its connection, until the pool has looked up the stored programs behind it. Pure.
 *
 * Hot path: text that names no program with effects is not lexed.
 */
import type { ProgramCatalog } from '../stored-programs/program-catalog.ts'
import { combine, EFFECT, type Effects, NO_EFFECTS } from '../stored-programs/program-effects.ts'
import { codeOf, REFERENCES_MAX, referencesIn } from '../stored-programs/references.ts'
import type { Quoting } from '../wire/lexer.ts'

export interface SqlText {
  readonly sql: string
  readonly schema: string | null
  readonly quoting: Quoting | undefined
}

/** A longer transaction keeps the names in its further statements instead of their text. */
const KEPT_BYTES_MAX = 2 << 20
/** Longer statements are bulk data, and are not searched for new calls. */
const SEARCHED_BYTES_MAX = 1 << 13
const SEEN_CALLS_MAX = 100_000
const CALLED = /\((?<=(\w{1,64})[`"]?\s{0,8}\()/g

export const referencesOf = ({ sql, schema, quoting }: SqlText): Set<string> =>
  referencesIn(codeOf(sql, quoting), schema ?? '')

function newCallsIn(sql: string, seen: ReadonlySet<string>): string[] {
  const names: string[] = []
  for (let call = CALLED.exec(sql); call !== null; call = CALLED.exec(sql))
    if (!seen.has(call[1]!.toLowerCase())) names.push(call[1]!.toLowerCase())
  return names
}

export class ProgramUses {
  /** A change that the server has reported, and no statement accounts for. `setting` came with the name of a session variable. */
  unexplained: 'setting' | 'state' | undefined
  /** Set for text that the pool cannot read: the rest of a streamed command, or dynamic SQL, which can also be a `CALL`. */
  unseen: 'rest' | 'statement' | undefined
  readonly #texts: SqlText[] = []
  #keys: Set<string> | undefined
  #bytes = 0

  add(text: SqlText): void {
    const last = this.#texts.at(-1)
    if (last?.sql === text.sql && last.schema === text.schema) return
    this.#bytes += text.sql.length
    if (this.#bytes <= KEPT_BYTES_MAX) return void this.#texts.push(text)
    this.#keys ??= new Set()
    if (this.#keys.size > REFERENCES_MAX) this.unseen = 'statement'
    // A substring would keep its whole statement in memory.
    else for (const key of referencesOf(text)) if (!this.#keys.has(key)) this.#keys.add(structuredClone(key))
  }

  /** Adds the names before parentheses to a set. @returns whether one was new, and so may be a routine that was just created */
  noteCalls(seen: Set<string>): boolean {
    if (seen.size > SEEN_CALLS_MAX) seen.clear()
    const { size } = seen
    for (const { sql, quoting } of this.#texts)
      if (sql.length <= SEARCHED_BYTES_MAX && newCallsIn(sql, seen).length > 0)
        for (const name of newCallsIn(codeOf(sql, quoting), seen)) seen.add(structuredClone(name))
    return seen.size > size
  }

  /** @param flags the effects that matter to the caller */
  effectsIn(catalog: ProgramCatalog, flags: number): Effects {
    let effects = this.unseen === undefined ? NO_EFFECTS : catalog.effectsOfAny(this.unseen === 'statement')
    if (this.#keys !== undefined) effects = combine(effects, catalog.effectsOf(this.#keys))
    for (const text of this.#texts)
      if (catalog.mayHave(text.sql, flags)) effects = combine(effects, catalog.effectsOf(referencesOf(text)))
    return effects
  }

  /** Whether the programs account for what the server has reported. */
  isExplainedBy({ flags }: Effects): boolean {
    if (this.unexplained === undefined) return true
    return (flags & (this.unexplained === 'setting' ? EFFECT.runsSet : EFFECT.namesVariables)) !== 0
  }
}
