/** The statements that the benchmark needs, for each engine. */
import { dirname } from 'node:path'
import { withSession } from '../../src/engine/mysql/sql/session.ts'
import { until } from '../../test/support/harness/waiting.ts'
import type { Reach } from '../pgbench/load.ts'
import { ask } from '../pgbench/sides.ts'
import type { Target } from '../sysbench/program.ts'

const STATEMENT_MS_MAX = 300_000

/** Positions in the WAL or the redo log, in bytes. */
interface LogPositions {
  readonly end: number
  /** The position at which a recovery would start. */
  readonly redo: number
}

export interface Server {
  readonly target: Target | Reach
  query(statement: string): Promise<readonly Readonly<Record<string, unknown>>[]>
  positions(): Promise<LogPositions>
  /** Writes all dirty pages. */
  checkpoint(): Promise<unknown>
}

export function postgresServer(target: Reach): Server {
  const query = (statement: string) => ask(target, statement)
  return {
    target,
    query,
    async positions() {
      const [row] = await query(
        `SELECT pg_current_wal_lsn() - '0/0' AS "end", redo_lsn - '0/0' AS redo FROM pg_control_checkpoint()`,
      )
      return { end: Number(row?.end), redo: Number(row?.redo) }
    },
    checkpoint: () => query('CHECKPOINT'),
  }
}

export function mysqlServer(target: Target): Server {
  const query = (statement: string) => withSession(dirname(target.socket), STATEMENT_MS_MAX, (run) => run(statement))
  const status = async (name: string): Promise<number> =>
    Number((await query(`SHOW GLOBAL STATUS LIKE 'Innodb_${name}'`))[0]?.Value)
  return {
    target,
    query,
    positions: async () => ({
      redo: await status('redo_log_checkpoint_lsn'),
      end: await status('redo_log_current_lsn'),
    }),
    async checkpoint() {
      // InnoDB has no such statement, but flushes at full speed while it is idle.
      const end = await status('redo_log_current_lsn')
      await until('a checkpoint', async () => (await status('redo_log_checkpoint_lsn')) >= end, STATEMENT_MS_MAX)
    },
  }
}
