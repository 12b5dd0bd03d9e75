/** The prepared statements and portals of a session. They are kept here, so that statements outlive the session's backend. */
import { nameOfKey } from '../../engine/postgres/wire/fields.ts'
import { sqlError } from '../rules/errors.ts'
import type { Statement } from '../rules/statement.ts'

/** The sum of the sizes of a session's Parse messages. Each counts as at least `STATEMENT_BYTES_MIN`. */
const PREPARED_BYTES_MAX = 32 * 1024 * 1024
const STATEMENT_BYTES_MIN = 1024
const PORTALS_MAX = 10_000

export interface PreparedStatement {
  readonly statement: Statement
  /** The client's Parse message. */
  readonly parse: Buffer
}

export interface Portal {
  readonly statement: Statement
  /** The format of the first column of the result: 0 for text. Only local statements need it. */
  readonly format: number
}

const sizeOf = ({ parse }: PreparedStatement): number => Math.max(parse.length, STATEMENT_BYTES_MIN)

/** Names are in the form of `nameKey`. */
export class PreparedStatements {
  readonly #statements = new Map<string, PreparedStatement>()
  readonly #portals = new Map<string, Portal>()
  #bytes = 0
  /** The names of deleted statements that the backend may still have. */
  readonly #deleted = new Set<string>()

  add(name: string, prepared: PreparedStatement): void {
    if (name === '') this.delete(name)
    if (this.#statements.has(name)) throw sqlError('42P05', `prepared statement "${nameOfKey(name)}" already exists`)
    if (this.#bytes + sizeOf(prepared) > PREPARED_BYTES_MAX)
      throw sqlError('54000', `the prepared statements of a session can have at most ${PREPARED_BYTES_MAX} bytes`)
    this.#statements.set(name, prepared)
    this.#bytes += sizeOf(prepared)
    this.#deleted.delete(name)
  }

  get(name: string): PreparedStatement {
    const prepared = this.#statements.get(name)
    if (prepared !== undefined) return prepared
    const subject = name === '' ? 'unnamed prepared statement' : `prepared statement "${nameOfKey(name)}"`
    throw sqlError('26000', `${subject} does not exist`)
  }

  /** @param only deletes the statement only if it still has this name */
  delete(name: string, only?: PreparedStatement): void {
    const prepared = this.#statements.get(name)
    if (prepared === undefined || (only !== undefined && only !== prepared)) return
    this.#statements.delete(name)
    this.#bytes -= sizeOf(prepared)
    if (name !== '' && prepared.statement.kind === 'query') this.#deleted.add(name)
  }

  /** Deletes a statement that must exist. */
  deallocate(name: string): void {
    this.delete(name, this.get(name))
  }

  deleteAll(): void {
    for (const name of this.#statements.keys()) if (name !== '') this.delete(name)
  }

  /** Returns the names that the backend should close, once each. */
  takeDeleted(): string[] {
    const names = [...this.#deleted]
    this.#deleted.clear()
    return names
  }

  addPortal(name: string, portal: Portal): void {
    if (name !== '' && this.#portals.has(name)) throw sqlError('42P03', `cursor "${nameOfKey(name)}" already exists`)
    if (this.#portals.size >= PORTALS_MAX) throw sqlError('54000', 'too many portals in a transaction')
    this.#portals.set(name, portal)
  }

  portal(name: string): Portal {
    const portal = this.#portals.get(name)
    if (portal === undefined) throw sqlError('34000', `portal "${nameOfKey(name)}" does not exist`)
    return portal
  }

  /** @param only deletes the portal only if it still has this name. @returns the deleted portal */
  deletePortal(name: string, only?: Portal): Portal | undefined {
    const portal = this.#portals.get(name)
    if (only !== undefined && only !== portal) return undefined
    this.#portals.delete(name)
    return portal
  }

  deletePortals(): void {
    this.#portals.clear()
  }
}
