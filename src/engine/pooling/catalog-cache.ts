/**
 * Decides whether all that a query refers to only reads, through views and functions. It caches by name, so that queries which
 * differ in their constants share the catalog's facts.
 */

/** Runs one ASCII statement on a reader, as the client's user. */
export type CatalogQuery = (sql: string) => Promise<readonly (readonly (string | null)[])[]>

export interface Reference {
  /** The kind and name of an object, in the engine's own notation. */
  readonly key: string
  /** Whether the object must exist. If the reader lacks it, the writer may have it already. */
  readonly isRequired: boolean
}

/** The needs of a statement or an object: the writer, or only other objects. */
export type Needs = 'writer' | readonly Reference[]

/** Returns the needs of the objects that exist. */
export type LookUp = (keys: readonly string[], query: CatalogQuery) => Promise<ReadonlyMap<string, Needs>>

/** Collects the facts that decisions rely on, by their keys. */
export type Basis = Map<string, Needs | 'missing'>

interface Fact {
  readonly needs: Needs | 'missing'
  readonly askedAtMs: number
  isUsed: boolean
}

interface Scope {
  readonly facts: Map<string, Fact>
  refreshedAtMs: number
}

/** DDL that bypasses the pool is noticed after this time. */
export const FACT_AGE_MS_MAX = 2000
/** One client refreshes the facts in use before they expire, so that the others do not all ask at once. */
const REFRESH_MS = FACT_AGE_MS_MAX / 2
/** A table has at most 1,600 columns in PostgreSQL, and each can be two keys. */
const KEYS_MAX = 5000
/** Each level of views and functions costs a round trip. */
const DEPTH_MAX = 16
/** Facts and their references in all scopes: about 10 MB. */
const ENTRIES_MAX = 100_000

/** @returns whether all only read, or else the keys whose facts are needed to tell */
function walk(
  roots: readonly Reference[],
  factOf: (key: string) => Fact | undefined,
  basis?: Basis,
): boolean | string[] {
  const lists = new Set([roots])
  const unknown = new Set<string>()
  for (const references of lists)
    for (const { key, isRequired } of references) {
      const fact = factOf(key)
      if (fact === undefined) {
        unknown.add(key)
        continue
      }
      fact.isUsed = true
      const { needs } = fact
      if (basis?.has(key) === false) basis.set(key, needs)
      if (needs === 'writer' || (needs === 'missing' && isRequired)) return false
      if (needs !== 'missing' && needs.length > 0) lists.add(needs)
    }
  if (unknown.size > KEYS_MAX) return false
  return unknown.size === 0 || [...unknown]
}

const since = (fact: Fact | undefined, oldestMs: number): Fact | undefined =>
  fact !== undefined && fact.askedAtMs > oldestMs ? fact : undefined

export class CatalogCache {
  readonly #lookUp: LookUp
  readonly #nowMs: () => number
  readonly #scopes = new Map<string, Scope>()
  /** Counts all that was stored since the cache was last empty. */
  #entries = 0
  #storesFromMs = Number.NEGATIVE_INFINITY

  constructor(lookUp: LookUp, nowMs = () => performance.now()) {
    this.#lookUp = lookUp
    this.#nowMs = nowMs
  }

  /** @returns undefined if the catalog has to be asked */
  known(scopeName: string, needs: Needs, basis?: Basis): boolean | undefined {
    if (needs === 'writer') return false
    if (needs.length === 0) return true
    const scope = this.#scopes.get(scopeName)
    const nowMs = this.#nowMs()
    if (scope === undefined || nowMs - scope.refreshedAtMs >= REFRESH_MS) return undefined
    const result = walk(needs, (key) => since(scope.facts.get(key), nowMs - FACT_AGE_MS_MAX), basis)
    return typeof result === 'boolean' ? result : undefined
  }

  async classify(scopeName: string, needs: Needs, query: CatalogQuery, basis?: Basis): Promise<boolean> {
    if (needs === 'writer') return false
    const askedAtMs = this.#nowMs()
    const found = new Map<string, Fact>()
    const factOf = (key: string): Fact | undefined =>
      found.get(key) ?? since(this.#scopes.get(scopeName)?.facts.get(key), askedAtMs - FACT_AGE_MS_MAX)
    let due = this.#takeDueKeys(scopeName, askedAtMs)
    for (let depth = 0; depth <= DEPTH_MAX; depth++) {
      const result = walk(needs, factOf, basis)
      if (typeof result === 'boolean' && due.length === 0) return result
      const keys = [...new Set(typeof result === 'boolean' ? due : [...result, ...due])]
      due = []
      const existing = await this.#lookUp(keys, query)
      for (const key of keys) {
        const fact: Fact = { needs: existing.get(key) ?? 'missing', askedAtMs, isUsed: false }
        found.set(key, fact)
        this.#store(scopeName, key, fact)
      }
    }
    return false
  }

  /** Drops all facts. New ones are not kept for a while, as they may come from a reader that has yet to replay the DDL. */
  forget(): void {
    this.#clear()
    this.#storesFromMs = this.#nowMs() + FACT_AGE_MS_MAX
  }

  #takeDueKeys(scopeName: string, nowMs: number): string[] {
    const scope = this.#scopes.get(scopeName)
    if (scope === undefined || nowMs - scope.refreshedAtMs < REFRESH_MS) return []
    scope.refreshedAtMs = nowMs
    const keys: string[] = []
    for (const [key, { isUsed }] of scope.facts) if (isUsed && keys.length < KEYS_MAX) keys.push(key)
    return keys
  }

  #store(scopeName: string, key: string, fact: Fact): void {
    if (fact.askedAtMs < this.#storesFromMs) return
    if (this.#entries > ENTRIES_MAX) this.#clear()
    let scope = this.#scopes.get(scopeName)
    if (scope === undefined) {
      scope = { facts: new Map(), refreshedAtMs: fact.askedAtMs }
      this.#scopes.set(scopeName, scope)
      this.#entries += scopeName.length
    }
    // A copy, as a substring would keep its whole statement alive.
    scope.facts.set(structuredClone(key), fact)
    this.#entries += 1 + (typeof fact.needs === 'string' ? 0 : fact.needs.length)
  }

  #clear(): void {
    this.#scopes.clear()
    this.#entries = 0
  }
}
