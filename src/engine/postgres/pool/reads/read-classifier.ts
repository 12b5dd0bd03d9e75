/** Tells whether a statement is known to only read, so that a reader may run it: `docs/reference/read-routing.md`. */
import { type Basis, CatalogCache, type CatalogQuery } from '../../../pooling/catalog-cache.ts'
import { StatementCache } from '../../../pooling/statement-cache.ts'
import { lookUp, type ReaderUse } from './catalog-lookup.ts'
import { namesIn, pastReadNeeds, statementNeeds } from './statement-needs.ts'

export type { CatalogQuery }

/**
 * A `scope` identifies the database. Results hold for all users and search paths, as a name stands for its objects in all schemas.
 * `sql` is one statement with standard-conforming strings.
 */
export class ReadClassifier {
  readonly #statements: StatementCache
  readonly #catalog: CatalogCache

  constructor(use: ReaderUse = 'reads') {
    this.#statements = new StatementCache(
      use === 'snapshot' ? namesIn : use === 'audit' ? pastReadNeeds : statementNeeds,
    )
    this.#catalog = new CatalogCache((keys, query) => lookUp(use, keys, query))
  }

  /** @returns undefined if `classify` has to ask the catalog */
  known(scope: string, sql: string, basis?: Basis): boolean | undefined {
    return this.#catalog.known(scope, this.#statements.needsOf(sql), basis)
  }

  /** @param query runs on a reader that has replayed the session's writes */
  classify(scope: string, sql: string, query: CatalogQuery, basis?: Basis): Promise<boolean> {
    return this.#catalog.classify(scope, this.#statements.needsOf(sql), query, basis)
  }

  /** Called when DDL has committed. */
  forget(): void {
    this.#catalog.forget()
  }
}
