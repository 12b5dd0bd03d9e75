/**
 * Records what changes in the control plane's database and in the files that every manager needs. Changed rows are described by
 * a changeset of SQLite's session extension. Whatever a changeset cannot describe needs a new image of everything.
 */
import type { DatabaseSync, Session } from 'node:sqlite'
import { statement } from '../../system/files/sqlite-statements.ts'
import type { ManagerFiles } from './manager-files.ts'
import { type StateImage, VALUE_BYTES_MAX } from './state-image.ts'

export type Changes =
  | { readonly is: 'none' }
  | { readonly is: 'rows'; readonly changeset: Uint8Array }
  | { readonly is: 'image'; readonly image: StateImage }

/** `data_version` changes when another connection has written. */
const VERSIONS = 'SELECT * FROM pragma_schema_version, pragma_user_version, pragma_data_version'

/**
 * Sessions ignore rows without a primary key, implicit rowids and `sqlite_sequence`. Triggers would run again when a changeset is
 * applied.
 */
const UNRECORDABLE = `
  SELECT name FROM sqlite_schema WHERE type = 'trigger'
  UNION ALL
  SELECT name FROM pragma_table_list AS t
  WHERE schema = 'main' AND type <> 'view' AND name <> 'sqlite_schema' AND NOT wr AND (
    type <> 'table'
    OR NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk > 0)
    OR EXISTS (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk')
  )`

/** Tables and triggers with which every change needs an image. Use `WITHOUT ROWID` or an `INTEGER PRIMARY KEY` to avoid that. */
export const unrecordableParts = (database: DatabaseSync): string[] =>
  database
    .prepare(UNRECORDABLE)
    .all()
    .map(({ name }) => String(name))

export class ChangeRecorder {
  readonly #database: DatabaseSync
  readonly #readFiles: () => ManagerFiles
  #session: Session
  /** The versions of the database and the contents of the files, as text. */
  #structure: string
  #isRecordable: boolean
  #changedRows: unknown

  /** Changes are relative to the state at this moment. */
  constructor(database: DatabaseSync, readFiles: () => ManagerFiles) {
    this.#database = database
    this.#readFiles = readFiles
    this.#session = database.createSession()
    this.#structure = this.#readStructure()
    this.#isRecordable = unrecordableParts(database).length === 0
    this.#changedRows = this.#countChangedRows()
  }

  #readStructure(): string {
    return JSON.stringify([statement(this.#database, VERSIONS).get(), this.#readFiles()])
  }

  #countChangedRows(): unknown {
    return statement(this.#database, 'SELECT total_changes() AS count').get()?.count
  }

  /** Returns the changes since the last call. No transaction may be open. */
  take(): Changes {
    if (this.#database.isTransaction) throw new Error('changes of the control plane were taken within a transaction')
    const [structure, changedRows] = [this.#readStructure(), this.#countChangedRows()]
    const isSameStructure = structure === this.#structure
    if (isSameStructure && changedRows === this.#changedRows) return { is: 'none' }
    const changeset = isSameStructure && this.#isRecordable ? this.#changeset() : undefined
    this.#session.close()
    this.#session = this.#database.createSession()
    this.#structure = structure
    this.#changedRows = changedRows
    if (changeset !== undefined && changeset.length <= VALUE_BYTES_MAX)
      return changeset.length === 0 ? { is: 'none' } : { is: 'rows', changeset }
    this.#isRecordable = unrecordableParts(this.#database).length === 0
    return { is: 'image', image: this.image() }
  }

  #changeset(): Uint8Array | undefined {
    try {
      // This kind of changeset has no former values, so it does not repeat secrets that were deleted.
      return this.#session.patchset()
    } catch {
      // The session has seen a change of the schema that was rolled back.
      return undefined
    }
  }

  /** The state now. Directly after `take`, it is the one that the next changes are relative to. */
  image(): StateImage {
    return { database: this.#database.serialize(), files: this.#readFiles() }
  }

  close(): void {
    this.#session.close()
  }
}
