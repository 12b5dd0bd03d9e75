/** What users do with large tables, in the order in which it is measured. */
import type { Settings } from './settings.ts'

export interface Operation {
  readonly name: string
  readonly statement: string
  /** Repeated, as it changes nothing or is undone. */
  readonly isRepeatable?: boolean
  /** Before it, the engine is restarted, and no storage of either side is in the page cache. */
  readonly isCold?: boolean
  /** Runs before the operation, and is not measured. */
  readonly preparation?: string
  /** Undoes the operation. */
  readonly cleanup?: string
}

/** With its header and item pointer, a row of `large` takes this much. */
const ROW_BYTES = 292
const SCAN = 'SELECT count(*) FROM large WHERE kind = 7'

/** Some virtual machines return their page cache to the host within seconds, which would slow down either side by chance. */
const READ_INTO_PAGE_CACHE = "CREATE EXTENSION IF NOT EXISTS pg_prewarm; SELECT pg_prewarm('large', 'read')"

export const rowsOf = (tableBytes: number): number => Math.ceil(tableBytes / ROW_BYTES)

/** @param copyFile is written by `COPY` on one side, and read on both */
export function tableOperations(tableBytes: number, copyFile: string): readonly Operation[] {
  const rows = rowsOf(tableBytes)
  const creation: Operation = {
    name: 'CREATE TABLE AS',
    // A statement that meets autovacuum waits a second for its lock, and finds a part of its work done.
    statement: `CREATE TABLE large WITH (autovacuum_enabled = false) AS SELECT i AS id, i % 1000 AS kind,
      (i::bigint * 7919 % ${rows})::int AS customer, now() AS at, repeat(md5(i::text), 7) AS note FROM generate_series(1, ${rows}) i`,
  }
  const others: Operation[] = [
    { name: 'first scan', statement: 'SELECT count(*) FROM large' },
    { name: 'repeated scan', statement: SCAN, isRepeatable: true },
    { name: 'scan after a restart', statement: SCAN, isCold: true },
    { name: 'ANALYZE', statement: 'ANALYZE large' },
    {
      name: 'analytical join',
      statement: `SELECT l.kind % 10 AS part, count(*), avg(r.id) FROM large l JOIN large r ON r.id = l.customer
        WHERE l.kind < 100 GROUP BY part`,
      isRepeatable: true,
    },
    { name: 'COPY TO', statement: `COPY large TO '/dev/null'`, isRepeatable: true },
    { name: 'COPY FROM', statement: `COPY copied FROM '${copyFile}'`, cleanup: 'DROP TABLE copied' },
    { name: 'CREATE INDEX', statement: 'CREATE INDEX ON large (customer)' },
    { name: 'UPDATE of every tenth row', statement: 'UPDATE large SET kind = kind + 1 WHERE id % 10 = 0' },
    { name: 'VACUUM', statement: 'VACUUM large' },
  ]
  return [creation, ...others.map((each) => (each.isCold ? each : { ...each, preparation: READ_INTO_PAGE_CACHE }))]
}

export const schemaOperations = ({ tables }: Pick<Settings, 'tables'>): readonly Operation[] => [
  {
    name: 'CREATE DATABASE',
    statement: 'CREATE DATABASE another',
    cleanup: 'DROP DATABASE another',
    isRepeatable: true,
  },
  {
    name: `CREATE TABLE with two indexes, ${tables} times`,
    // A transaction for each table, as a migration tool has it.
    statement: `DO $$ BEGIN FOR i IN 1..${tables} LOOP
      EXECUTE format('CREATE TABLE small%s (id int PRIMARY KEY, name text UNIQUE)', i); COMMIT; END LOOP; END $$`,
  },
]
