/** Detects changes of the tables that hold settings, without reading them. */
import type { DatabaseSync, Session } from 'node:sqlite'
import { tablesWithRule } from '../../control/lost-region/table-rules.ts'
import { statement } from '../../system/files/sqlite-statements.ts'

/** `data_version` changes when another connection has written. */
const VERSIONS = 'SELECT * FROM pragma_schema_version, pragma_data_version'

export class SettingChanges {
  readonly #database: DatabaseSync
  readonly #readOthers: () => unknown
  #sessions: Session[] = []
  /** undefined: something has changed, or nothing was saved yet. */
  #state: string | undefined

  /** @param readOthers returns the settings outside of the database, as values that JSON can hold */
  constructor(database: DatabaseSync, readOthers: () => unknown) {
    this.#database = database
    this.#readOthers = readOthers
  }

  #readState(): string {
    return JSON.stringify([statement(this.#database, VERSIONS).get(), this.#readOthers()])
  }

  /** Whether a setting differs from its value at the last `reset`. True before the first one. */
  hasChanged(): boolean {
    if (this.#state !== this.#readState() || this.#sessions.some(hasRows)) this.forget()
    return this.#state === undefined
  }

  /** Compares with the present state from now on. */
  reset(): void {
    this.forget()
    this.#state = this.#readState()
    this.#sessions = tablesWithRule(this.#database, 'setting').map((table) => this.#database.createSession({ table }))
  }

  /** Counts everything as changed, and frees the rows that the sessions have collected. */
  forget(): void {
    for (const session of this.#sessions.splice(0)) session.close()
    this.#state = undefined
  }
}

function hasRows(session: Session): boolean {
  try {
    return session.patchset().length > 0
  } catch {
    // The session has seen a change of the schema that was rolled back.
    return true
  }
}
