/** Makes the base of a DSQL cluster in a region fail, by changes that only its superuser can make. */
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { TextRow } from '../../../src/dsql/interface/transaction.ts'
import { BackendConnection } from '../../../src/dsql/processor/backend-connection.ts'
import { SUPERUSER } from '../../../src/engine/postgres/sql/role-names.ts'
import { signal } from '../../../src/system/process/processes.ts'
import type { RegionDsqlCluster } from '../../support/dsql/dsql-region.ts'

const SOCKET = /^\.s\.PGSQL\.\d+$/

export class BaseAdministrator {
  readonly #root: string
  readonly #cluster: RegionDsqlCluster

  constructor(root: string, cluster: RegionDsqlCluster) {
    this.#root = root
    this.#cluster = cluster
  }

  async query(sql: string): Promise<readonly TextRow[]> {
    const folder = join(this.#root, 'instances', `${this.#cluster.identifier}-base`, 'run')
    const socket = readdirSync(folder).find((name) => SOCKET.test(name)) ?? assert.fail('the base has no socket')
    const address = { socketPath: join(folder, socket), superuser: SUPERUSER, database: 'postgres' }
    const connection = await BackendConnection.open(address, {}, () => {})
    return connection.query(sql).finally(() => connection.close())
  }

  /** Runs `work` while the applier of the base is suspended, so that it notices no failure meanwhile. */
  async whileSuspended(work: () => Promise<void>): Promise<void> {
    const pids = await this.query(`SELECT pid FROM pg_stat_activity WHERE application_name = 'dsql_commit'`)
    for (const [pid] of pids) signal(Number(pid), 'SIGSTOP')
    try {
      await work()
    } finally {
      for (const [pid] of pids) signal(Number(pid), 'SIGCONT')
    }
  }
}
