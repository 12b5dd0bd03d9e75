/** The data and the load of the benchmark. */
import { until } from '../../test/support/harness/waiting.ts'
import { connectTo } from '../cluster/plain-cluster.ts'
import { type Reach, runLoad } from '../pgbench/load.ts'

export interface ColdSettings {
  readonly folder: string
  readonly scale: number
  readonly memoryMib: number
  readonly clients: number
  readonly slices: number
  readonly log: (line: string) => void
}

export const SLICE_SECONDS = 2
const WARM_SECONDS = 6
const ROWS_PER_SCALE = 100_000
const START_MS_MAX = 240_000

/** Creates pgbench's accounts with text that compresses to about a half. pgbench's own pages shrink to a twelfth. */
export async function fill(reach: Reach, { scale }: ColdSettings): Promise<void> {
  const client = await connectTo(reach)
  await client.query(`
    CREATE TABLE pgbench_branches AS SELECT generate_series(1, ${scale}) AS bid;
    CREATE TABLE pgbench_accounts (aid int NOT NULL, bid int, abalance int, filler char(84))`)
  for (let bid = 1; bid <= scale; bid++)
    await client.query(`
      INSERT INTO pgbench_accounts SELECT i, ${bid}, i % 9973, md5(i::text) || ' Main Street ' || md5((-i)::text)
        FROM generate_series(${(bid - 1) * ROWS_PER_SCALE + 1}, ${bid * ROWS_PER_SCALE}) i`)
  for (const statement of ['ALTER TABLE pgbench_accounts ADD PRIMARY KEY (aid)', 'VACUUM FREEZE ANALYZE', 'CHECKPOINT'])
    await client.query(statement)
  await client.query('CREATE EXTENSION pg_prewarm')
  client.drop()
}

/** Loads the table and its index into the buffers. */
export async function prewarm(reach: Reach): Promise<void> {
  const client = await connectTo(reach)
  await client.query(`SELECT pg_prewarm('pgbench_accounts'), pg_prewarm('pgbench_accounts_pkey')`)
  client.drop()
}

export const warmRate = async (reach: Reach, { clients }: ColdSettings): Promise<number> =>
  (await runLoad(reach, 'select', clients, WARM_SECONDS)).tps

/** @param reach returns undefined until the server's address is known @returns the throughput of each slice */
export async function ratesFromStart(
  reach: () => Promise<Reach | undefined>,
  { clients, slices }: ColdSettings,
): Promise<number[]> {
  const accepting = async () => {
    const found = await reach()
    const client = found && (await connectTo(found).catch(() => undefined))
    client?.drop()
    return client && found
  }
  const started = await until('the server accepts connections', accepting, START_MS_MAX)
  const rates: number[] = []
  while (rates.length < slices) rates.push((await runLoad(started, 'select', clients, SLICE_SECONDS)).tps)
  return rates
}
