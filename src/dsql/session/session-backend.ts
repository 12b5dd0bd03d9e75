/**
 * The backend of a session. It may be lost with a transaction, for example one that blocks the applier. The session goes on
 * with a new one, which gets the parameters that the client has set.
 */

import { literal } from '../../engine/postgres/sql/quoting.ts'
import { BackendError } from '../../engine/postgres/wire/errors.ts'
import type { TextRow } from '../interface/transaction.ts'
import { isClientEncoding, isSessionParameter } from '../rules/dialect.ts'
import { notSupported, SqlStateError } from '../rules/errors.ts'
import { DATABASE } from '../rules/limits.ts'
import { Backend } from './backend.ts'
import { FatalError } from './client-errors.ts'

/** Parameters that override those of roles and clients. */
const FIXED_PARAMETERS = {
  // A second line of defence: only the transactions of the commit path can write.
  default_transaction_read_only: 'on',
  // The endpoint's parser reads strings in this way.
  standard_conforming_strings: 'on',
  // A transaction that waits for a lock has met a conflict. Much shorter waits also occur when a table grows on a busy machine.
  lock_timeout: '100ms',
  // A statement ends when its connection is closed, even if it survives the cancel request.
  client_connection_check_interval: '500ms',
}

/** `role` is not in `pg_settings`. */
const READ_SETTINGS = `SELECT name, setting FROM pg_catalog.pg_settings WHERE source OPERATOR(pg_catalog.=) 'session'
  UNION ALL SELECT 'role', pg_catalog.current_setting('role')`

export class SessionBackend {
  readonly #socketPath: string
  readonly #startup: ReadonlyMap<string, string>
  readonly #onNotice: (notice: Buffer) => void
  #current: Backend | undefined
  /** Names and values of the parameters that committed transactions have set; undefined if they could not be read. */
  #settings: readonly TextRow[] | undefined = []

  constructor(
    socketPath: string,
    login: { readonly user: string; readonly parameters: ReadonlyMap<string, string> },
    onNotice: (notice: Buffer) => void,
  ) {
    this.#socketPath = socketPath
    this.#onNotice = onNotice
    const fixed = Object.entries({ ...FIXED_PARAMETERS, user: login.user, database: DATABASE })
    this.#startup = new Map([...login.parameters, ...fixed])
  }

  /** The last connection, which may be closed. */
  get current(): Backend | undefined {
    return this.#current
  }

  /** Returns a backend that is outside of a transaction. */
  async connect(): Promise<Backend> {
    if (this.#current?.isClosed === false && this.#current.status === 'I') return this.#current
    this.close()
    const settings = this.#settings
    if (settings === undefined) throw new FatalError('unavailable')
    const backend = await Backend.open(this.#socketPath, this.#startup)
    try {
      if (backend.parameters.get('is_superuser') !== 'off') throw new SqlStateError('roleDenied')
      checkParameters(backend)
      await Promise.all(settings.map((setting) => backend.query(setStatement(setting))))
    } catch (error) {
      backend.close(error as Error)
      // A parameter cannot be restored, such as a role that was revoked.
      throw error instanceof BackendError ? new FatalError({ sqlState: error.code, message: error.message }) : error
    }
    backend.onNotice = this.#onNotice
    this.#current = backend
    return backend
  }

  /**
   * Records the parameters after a transaction that may have set some. It does not fail, because the commit has not.
   * @param statements `SET` statements that the server may have undone, although their transaction is committed
   */
  async recordSettings(backend: Backend, statements: readonly string[]): Promise<void> {
    try {
      const results = await Promise.all([...statements, READ_SETTINGS].map((statement) => backend.query(statement)))
      this.#settings = results.at(-1)!.filter(([name]) => isSessionParameter(name ?? ''))
    } catch {
      this.#settings = undefined
      this.close()
    }
  }

  close(): void {
    this.#current?.close(new SqlStateError('unavailable'))
  }
}

const setStatement = (setting: TextRow): string =>
  `SELECT pg_catalog.set_config(${setting.map((text) => literal(text ?? '')).join(', ')}, false)`

/** Checks that the server reads statements as the endpoint does. A function can set any parameter. @throws SqlStateError */
export function checkParameters({ parameters }: Backend): void {
  if (!isClientEncoding(parameters.get('client_encoding') ?? ''))
    throw notSupported(`client encoding "${parameters.get('client_encoding')}" not supported`)
  for (const name of ['standard_conforming_strings', 'default_transaction_read_only'] as const)
    if (parameters.get(name) !== FIXED_PARAMETERS[name])
      throw notSupported(`setting configuration parameter "${name}" not supported`)
}
