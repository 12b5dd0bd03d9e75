/** The session in which the copy reads its server. The server enforces the time limits itself, as this process may hang. */
import { ConfinedSocket } from '../../../../ipc/confined-socket.ts'
import { socketFile } from '../../files/socket-file.ts'
import { Connection } from '../../sql/connection.ts'
import { type AttributedSql, asAttributes, WITH_ATTRIBUTES } from '../../sql/query-attributes.ts'
import { BEGIN_SESSION, MysqlError, type Row } from '../../sql/session.ts'
import { ADMINISTRATOR } from '../../sql/user-names.ts'
import { PacketReader } from '../../wire/messages.ts'
import { SOURCE_SETTINGS } from '../tables.ts'
import { CopyError } from './messages.ts'

/** The time for which a statement, or a pause in a snapshot, can hold up DDL. */
const LOCK_SECONDS_MAX = 5
const RESPONSE_MS_MAX = 10_000
const IDLE_SECONDS_MAX = 28_800
/** Room for a list of keys. MySQL also replaces weights above `max_allowed_packet` with NULL. */
const PACKET_BYTES_MIN = 4 << 20

/** Keys can be invalid dates. Ranges of keys must use the index. */
const SETTINGS = `SET sql_mode = 'ALLOW_INVALID_DATES', range_optimizer_max_mem_size = 0,
  sql_select_limit = 18446744073709551615, sql_buffer_result = 0, transaction_read_only = 1,
  lock_wait_timeout = 1, max_execution_time = ${1000 * LOCK_SECONDS_MAX}, net_write_timeout = ${LOCK_SECONDS_MAX}`

/** ER_LOCK_WAIT_TIMEOUT, ER_LOCK_DEADLOCK, ER_QUERY_INTERRUPTED, ER_QUERY_TIMEOUT, ER_CLIENT_INTERACTION_TIMEOUT */
const BUSY = [1205, 1213, 1317, 3024, 4031]

/** One statement at a time. A session never reconnects, as it would lose its snapshot. */
export class SourceSession {
  readonly #socket: ConfinedSocket
  readonly #connection: Connection

  private constructor(runFolder: string) {
    this.#socket = new ConfinedSocket().connect(socketFile(runFolder))
    this.#connection = new Connection(this.#socket, new PacketReader({ joinsPackets: true }))
  }

  static async open(runFolder: string): Promise<SourceSession> {
    const session = new SourceSession(runFolder)
    try {
      await session.#connection.within(RESPONSE_MS_MAX, () =>
        session.#connection.loginAs(ADMINISTRATOR, WITH_ATTRIBUTES),
      )
      for (const statement of [BEGIN_SESSION, SOURCE_SETTINGS, SETTINGS]) await session.query(statement)
      if (Number(await session.variable('max_allowed_packet')) < PACKET_BYTES_MIN)
        throw new CopyError('unavailable', `max_allowed_packet is below ${PACKET_BYTES_MIN}`)
      await session.#checkAttributes()
      return session
    } catch (error) {
      session.close()
      throw error
    }
  }

  /** A server that an earlier release started lacks their component. */
  async #checkAttributes(): Promise<void> {
    await this.query(`DO ${asAttributes('any', '').sql}`).catch((cause: unknown) => {
      if (!(cause instanceof MysqlError)) throw cause
      throw new CopyError('unavailable', 'component_query_attributes is not loaded: reboot the instance', { cause })
    })
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed
  }

  /**
   * Runs a statement. Any error closes the session.
   * @param onRow gets the rows undecoded, in place of the result
   * @throws CopyError `unavailable` if a retry can help
   */
  readonly query = async (
    statement: string | AttributedSql,
    onRow?: (row: Buffer) => undefined,
  ): Promise<readonly Row[]> => {
    try {
      return await this.#connection.within(RESPONSE_MS_MAX, () => this.#connection.query(statement, onRow))
    } catch (cause) {
      const isBusy = cause instanceof MysqlError ? BUSY.includes(cause.number) : !this.isOpen
      this.close()
      throw isBusy ? new CopyError('unavailable', 'a table is locked, or the server is busy', { cause }) : cause
    }
  }

  async variable(name: string): Promise<string> {
    const [row] = await this.query(`SELECT @@${name} AS value`)
    return row?.value ?? ''
  }

  /** Runs `read` in a snapshot. Metadata locks keep the tables from being replaced, which a snapshot alone does not. */
  async inSnapshot(tables: readonly string[], read: () => Promise<void>): Promise<void> {
    await this.query(`SET wait_timeout = ${LOCK_SECONDS_MAX}`)
    await this.query('START TRANSACTION WITH CONSISTENT SNAPSHOT')
    try {
      await this.#connection.within(RESPONSE_MS_MAX, async () => {
        for (const table of tables) await this.query(`SELECT 1 FROM ${table} LIMIT 0`)
        await read()
      })
    } finally {
      if (this.isOpen) for (const end of ['COMMIT', `SET wait_timeout = ${IDLE_SECONDS_MAX}`]) await this.query(end)
    }
  }

  close(): void {
    this.#connection.quit()
  }
}
