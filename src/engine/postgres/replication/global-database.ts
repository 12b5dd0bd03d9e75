/**
 * PostgreSQL's part in a global database. Commits are held by making them wait for synchronous standbys that do not exist. So
 * queries, checkpoints and recoveries go on, and sessions show the wait event `IPC:SyncRep`.
 */
import type { Account } from '../../../system/process/account.ts'
import { GlobalStatusFile } from '../../files/global-status-file.ts'
import { GLOBAL_RPO, type GlobalDatabaseSupport, type GlobalStatus } from '../../interface/global-database.ts'

/**
 * The value of `synchronous_standby_names`. PostgreSQL logs it, so it names the cause. A client of logical replication could take
 * that name, but no server has so many connections.
 */
export const ABSENT_STANDBYS = `FIRST 1000000 ("${GLOBAL_RPO}")`

export class PostgresGlobal implements GlobalDatabaseSupport {
  holdsCommits = false
  /** Whether the cluster is in a global database. */
  isMember = false
  readonly #file: GlobalStatusFile
  readonly #reconfigure: () => Promise<void>

  /** @param reconfigure writes the configuration, and lets the server reload it */
  constructor(runFolder: string, account: Account | undefined, reconfigure: () => Promise<void>) {
    this.#file = new GlobalStatusFile(runFolder, account)
    this.#reconfigure = reconfigure
  }

  setStatus(status: GlobalStatus | null): Promise<void> {
    this.isMember = status !== null
    return this.#file.write(status)
  }

  holdCommits(isHeld: boolean): Promise<void> {
    this.holdsCommits = isHeld
    return this.#reconfigure()
  }
}
