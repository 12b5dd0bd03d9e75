/** Samples of the process list, with the details of `performance_schema` if that is on, and counters of the server's status. */
import { EngineError } from '../../interface/engine-error.ts'
import type {
  CounterDefinition,
  SamplingAddress,
  SessionSample,
  SessionSampler,
  StatementTotals,
} from '../../interface/session-sampling.ts'
import { totalsByDigest } from '../../sampling/statistic-definitions.ts'
import { sessionsWaitingForRows } from '../sql/open-transactions.ts'
import { literal } from '../sql/quoting.ts'
import { isConversionError, KeptSession } from '../sql/session.ts'
import { ADMINISTRATOR } from '../sql/user-names.ts'
import { activeSession, type FilteredQuery, listActive } from './active-sessions.ts'
import { DetailReader } from './session-details.ts'
import { statisticsQuery } from './statement-statistics.ts'

/** A server that is overloaded is worth waiting for. */
const ANSWER_MS_MAX = 10_000

/** Members of a multi-master cluster always have `performance_schema`, but without statements unless the parameter is on. */
const SERVER = `SELECT @@performance_schema AND @@performance_schema_max_statement_classes > 0 AS detailed,
  @@max_connections AS connections`
const RECORD_WAITS = `UPDATE performance_schema.setup_consumers SET enabled = 'YES' WHERE name = 'events_waits_current'`

const rate = (group: string, variable: string, unit: string, description: string): CounterDefinition => ({
  name: `db.${group}.${variable}`,
  kind: 'rate',
  unit: `${unit} per second`,
  description,
})

const value = (group: string, variable: string, unit: string, description: string): CounterDefinition => ({
  name: `db.${group}.${variable}`,
  kind: 'value',
  unit,
  description,
})

export const COUNTERS: readonly CounterDefinition[] = [
  rate('SQL', 'Queries', 'Queries', 'Statements, also those in stored programs'),
  rate('SQL', 'Com_select', 'Queries', 'SELECT statements'),
  rate('SQL', 'Slow_queries', 'Queries', 'Statements that took longer than long_query_time'),
  rate('SQL', 'Select_scan', 'Queries', 'Full scans of the first table of a query'),
  rate('SQL', 'Select_full_join', 'Queries', 'Joins without an index'),
  rate('SQL', 'Sort_rows', 'Rows', 'Sorted rows'),
  rate('SQL', 'Innodb_rows_read', 'Rows', 'Rows that InnoDB has read'),
  rate('SQL', 'Innodb_rows_inserted', 'Rows', 'Rows that InnoDB has inserted'),
  rate('SQL', 'Innodb_rows_updated', 'Rows', 'Rows that InnoDB has updated'),
  rate('SQL', 'Innodb_rows_deleted', 'Rows', 'Rows that InnoDB has deleted'),
  rate('Cache', 'Innodb_buffer_pool_read_requests', 'Pages', 'Pages that were requested from the buffer pool'),
  rate('Cache', 'Innodb_buffer_pool_reads', 'Pages', 'Pages that were read from files'),
  rate('Locks', 'Innodb_row_lock_waits', 'Waits', 'Waits for the lock of a row'),
  rate('Locks', 'Innodb_row_lock_time', 'Milliseconds', 'Time spent waiting for locks of rows'),
  rate('Temp', 'Created_tmp_tables', 'Tables', 'Internal temporary tables'),
  rate('Temp', 'Created_tmp_disk_tables', 'Tables', 'Internal temporary tables on disk'),
  rate('Users', 'Connections', 'Connections', 'Attempts to connect'),
  rate('Users', 'Aborted_clients', 'Connections', 'Sessions that their clients have not closed'),
  value('Users', 'Threads_connected', 'Connections', 'Sessions, also those of the service'),
  value('Users', 'Threads_running', 'Connections', 'Sessions that are not idle, also those of the service'),
]

const variableOf = ({ name }: CounterDefinition): string => name.slice(name.lastIndexOf('.') + 1)
const STATUS = `SHOW GLOBAL STATUS WHERE Variable_name IN (${COUNTERS.map(variableOf).map(literal).join(', ')})`

export class MysqlSampler implements SessionSampler {
  readonly #session: KeptSession
  /** The reader for this session's server; null: `performance_schema` is off; undefined: there is no session. */
  #details: DetailReader | null | undefined

  constructor({ runFolder }: SamplingAddress) {
    this.#session = new KeptSession(runFolder, { cutsRows: true })
  }

  readonly #query: FilteredQuery = async (statement, filter) => {
    try {
      return await this.#session.query(statement, ANSWER_MS_MAX, filter)
    } catch (error) {
      if (!isConversionError(error)) this.close()
      throw error
    }
  }

  async #begin(): Promise<DetailReader | null> {
    const [server] = await this.#query(SERVER)
    const sessions = await this.#query('SHOW PROCESSLIST')
    const connections = sessions.filter(({ User, Host }) => User === ADMINISTRATOR || Host?.includes(':'))
    if (connections.length > Number(server?.connections)) {
      this.close()
      // The server has one connection more than `max_connections`, which the supervisor needs.
      throw new EngineError('WrongState', 'all connections of the server are in use')
    }
    if (server?.detailed !== '1') return null
    await this.#query(RECORD_WAITS)
    return new DetailReader()
  }

  async sample(): Promise<SessionSample> {
    if (this.#details === undefined) this.#details = await this.#begin()
    const startMs = performance.now()
    const active = await listActive(this.#query)
    if (active.length === 0) return { sessions: [], engineMs: performance.now() - startMs }
    const waiting = new Set(await sessionsWaitingForRows(this.#query))
    const details = await this.#details?.read(
      this.#query,
      active.map(({ id }) => id),
    )
    return {
      sessions: active.map((each) =>
        activeSession(each, { ...details?.get(each.id), waitsForRow: waiting.has(each.id) }),
      ),
      engineMs: performance.now() - startMs,
    }
  }

  async readCounters(): Promise<Readonly<Record<string, number>>> {
    const status = new Map((await this.#query(STATUS)).map((row) => [row.Variable_name, Number(row.Value)]))
    return Object.fromEntries(COUNTERS.map((counter) => [counter.name, status.get(variableOf(counter)) ?? 0]))
  }

  async readStatistics(digests: readonly string[]): Promise<ReadonlyMap<string, StatementTotals> | null> {
    if (!this.#details) return null
    return totalsByDigest(digests.length === 0 ? [] : await this.#query(statisticsQuery(digests)))
  }

  close(): void {
    this.#details = undefined
    this.#session.close()
  }
}
