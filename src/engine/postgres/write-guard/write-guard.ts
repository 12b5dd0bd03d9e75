/**
 * Rejects users' writes on the writer of a read-only cluster (docs/spec/access.md). Sessions can override
 * `default_transaction_read_only`, and a standby runs no subscriptions, so the guard consists of triggers and privileges.
 *
 * Clones and restored clusters inherit them with the data. A file in the data directory tells each writer whether it has any.
 */
import { below, errorCode, readText, removeEntry, syncFolder } from '../../../system/files/confined-files.ts'
import { replaceOwned } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'
import type { AccessMode } from '../../interface/client-access.ts'
import { HIDE_STATEMENTS, type SessionAddress, withSession } from '../sql/session.ts'
import { installGuard, removeGuard } from './guard-statements.ts'

/** `partial`: some databases may have the guard. */
type GuardState = 'absent' | 'partial' | 'installed'

const STATE_FILE = 'borealis.write-guard'
/** The catalogs of a restored cluster may still be in its backup store. */
const DATABASE_MS_MAX = 600_000

/** Includes `template1`, so that a new database has the guard. */
const DATABASES = `
SELECT datname AS name, datallowconn AS "isOpen", format('ALTER DATABASE %I ALLOW_CONNECTIONS', datname) AS allow
  FROM pg_database WHERE datname <> 'template0' AND datconnlimit <> -2`

export class WriteGuard {
  readonly #socket: SessionAddress
  readonly #dataDirectory: string
  readonly #account: Account | undefined
  #state: GuardState = 'absent'

  constructor(socket: SessionAddress, dataDirectory: string, account: Account | undefined) {
    this.#socket = socket
    this.#dataDirectory = dataDirectory
    this.#account = account
  }

  /** Call this before a server becomes the writer of the data. */
  async load(): Promise<void> {
    try {
      this.#state = (await readText(below(this.#dataDirectory, STATE_FILE))) === 'installed' ? 'installed' : 'partial'
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error
      this.#state = 'absent'
    }
  }

  /** Returns the mode that a writer can offer. It is stricter than the wanted one until the guard is installed or removed. */
  limit(wanted: AccessMode): AccessMode {
    if (wanted === 'read-only' && this.#state !== 'installed') return 'closed'
    return wanted === 'open' && this.#state !== 'absent' ? 'read-only' : wanted
  }

  /** Call this when no user has a session. */
  async install(): Promise<void> {
    await this.#become('partial')
    await this.#inEachDatabase(installGuard())
    await this.#become('installed')
  }

  async remove(): Promise<void> {
    if (this.#state === 'absent') return
    await this.#become('partial')
    await this.#inEachDatabase(removeGuard())
    await this.#become('absent')
  }

  async #become(state: GuardState): Promise<void> {
    const file = below(this.#dataDirectory, STATE_FILE)
    await (state === 'absent' ? removeEntry(file) : replaceOwned(file, state, this.#account))
    // Without a volume, the commits that follow could otherwise outlast the file.
    if (this.#state === 'absent') await syncFolder(below(this.#dataDirectory))
    this.#state = state
  }

  async #inEachDatabase(statements: string): Promise<void> {
    const run = (database: string, sql: string) =>
      withSession({ ...this.#socket, database }, DATABASE_MS_MAX, (query) =>
        query(HIDE_STATEMENTS).then(() => query(sql)),
      )
    for (const { name, isOpen, allow } of await run('postgres', DATABASES)) {
      if (!isOpen) await run('postgres', `${allow} true`)
      try {
        await run(`${name}`, statements)
      } finally {
        if (!isOpen) await run('postgres', `${allow} false`)
      }
    }
  }
}
