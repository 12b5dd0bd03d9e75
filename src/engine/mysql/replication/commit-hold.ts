/**
 * MySQL's part in a global database. Commits are held by making them wait for semisynchronous replicas that do not exist. So
 * queries go on, and sessions show the state `Waiting for semi-sync ACK from replica`.
 */
import { GlobalStatusFile } from '../../files/global-status-file.ts'
import type { EngineEvents, EngineInstance, EngineState } from '../../interface/database-engine.ts'
import type { GlobalDatabaseSupport, GlobalStatus } from '../../interface/global-database.ts'
import { readableFolder } from '../parameters/configuration.ts'
import { KeptSession, MysqlError, type Query, withSession } from '../sql/session.ts'

const PLUGIN = 'semisync_source.so'
/** The largest value of `rds.global_db_rpo`, 68 years. After it, MySQL would stop waiting. */
const WAIT_MS_MAX = 2_147_483_647_000
/** More replicas than a source has: those outside of the cluster can acknowledge, too. */
const ABSENT_REPLICAS = 1000
const HOLD = `SET GLOBAL rpl_semi_sync_source_timeout = ${WAIT_MS_MAX},
  GLOBAL rpl_semi_sync_source_wait_for_replica_count = ${ABSENT_REPLICAS}, GLOBAL rpl_semi_sync_source_enabled = ON`
export const READ_ONLY_START = 'SET GLOBAL super_read_only = ON;\n'
const RELEASE = 'SET GLOBAL rpl_semi_sync_source_enabled = OFF'
/** ER_UNKNOWN_SYSTEM_VARIABLE */
const UNKNOWN_VARIABLE = 1193
const ANSWER_MS_MAX = 30_000

type Options = Readonly<Record<string, string>>
type Prepare = (query: Query) => Promise<void>

/** Adds the plugin to a server's options, as it cannot be loaded later without a commit. A server starts without it, too. */
export const withCommitHold = (options: Options): Options => ({
  ...options,
  'plugin-load-add': [options['plugin-load-add'] ?? [], PLUGIN].flat().join(';'),
})

/** A server without the plugin refuses changes instead. */
async function apply(query: Query, isHeld: boolean): Promise<'plugin' | 'read-only'> {
  try {
    await query(isHeld ? HOLD : RELEASE)
    return 'plugin'
  } catch (error) {
    if (!(error instanceof MysqlError) || error.number !== UNKNOWN_VARIABLE) throw error
    await query(isHeld ? 'SET GLOBAL super_read_only = ON' : 'SET GLOBAL read_only = OFF')
    return 'read-only'
  }
}

export class CommitHold implements GlobalDatabaseSupport {
  /** Whether the cluster is in a global database. */
  isMember = false
  readonly #runFolder: string
  readonly #file: GlobalStatusFile
  readonly #state: () => EngineState
  readonly #onError: EngineEvents['onError']
  /** Stays open during a hold, because waiting clients may use up all connections. */
  readonly #session: KeptSession
  #isHeld = false
  /** Whether the statements of the last start have held commits. */
  #hasStartedHeld = false
  /** The last call of `openWriter`, and the server's process then. */
  #opening: { readonly pid: number | undefined; readonly ended: Promise<void> } | undefined
  /** The changes of a start that had to be put off, because they would have waited. */
  #postponed: Prepare | undefined

  constructor({ paths, account }: EngineInstance, state: () => EngineState, onError: EngineEvents['onError']) {
    this.#runFolder = paths.run
    this.#file = new GlobalStatusFile(readableFolder(paths.run), account)
    this.#state = state
    this.#onError = onError
    this.#session = new KeptSession(paths.run)
  }

  /** Whether the server must not be stopped cleanly: that would complete the waiting commits. */
  get isHeld(): boolean {
    return this.#isHeld
  }

  /**
   * Returns the statements that hold commits from the first client on. Without the plugin the second one fails as a whole, and the
   * server stays read-only.
   */
  startStatements(): string {
    this.#hasStartedHeld = this.#isHeld
    return this.#isHeld ? `${READ_ONLY_START}${HOLD.replaceAll('\n', '')}, GLOBAL read_only = OFF;\n` : ''
  }

  setStatus(status: GlobalStatus | null): Promise<void> {
    this.isMember = status !== null
    return this.#file.write(status)
  }

  async holdCommits(isHeld: boolean): Promise<void> {
    // The changes of a start must not be caught by the hold.
    await this.#opening?.ended
    const state = this.#state()
    const isOpen = (state.name === 'running' || state.name === 'starting') && state.pid === this.#opening?.pid
    if (isHeld) this.#isHeld = true
    if (isOpen) await apply((statement) => this.#session.query(statement, ANSWER_MS_MAX), isHeld)
    if (isHeld) return
    this.#isHeld = false
    this.#session.close()
    const prepare = this.#postponed
    this.#postponed = undefined
    if (isOpen && prepare !== undefined)
      withSession(this.#runFolder, ANSWER_MS_MAX, prepare).catch((error: unknown) => {
        // Another hold may have caught it.
        this.#postponed ??= prepare
        this.#onError('preparing the writer', error)
      })
  }

  /**
   * Ends the start of a writer, which has run `startStatements`.
   * @param prepare makes the changes of the service
   * @param isReadOnly whether only the service may write
   */
  openWriter(query: Query, prepare: Prepare, isReadOnly = false): Promise<void> {
    const open = async (): Promise<void> => {
      this.#session.close()
      this.#postponed = this.#isHeld ? prepare : undefined
      if (this.#hasStartedHeld && !this.#isHeld) await apply(query, false)
      const mayWrite = !this.#isHeld || (await apply(query, true)) === 'plugin'
      // `read_only` turns `super_read_only` off, too.
      if (mayWrite) await query(`SET GLOBAL ${isReadOnly ? 'super_read_only' : 'read_only'} = OFF`)
      if (!this.#isHeld) await prepare(query)
    }
    const opened = open()
    const state = this.#state()
    this.#opening = { pid: 'pid' in state ? state.pid : undefined, ended: opened.catch(() => {}) }
    return opened
  }
}
