/** Measures the downtime of each fault. No commit may be lost, and a restore from the store to a random second must be right. */
import assert from 'node:assert/strict'
import { Random } from '../../../../sim/random.ts'
import { pause, printedSeed } from '../../../support/harness/waiting.ts'
import { type Endpoint, EndpointNames } from '../../../support/load/endpoint-client.ts'
import { downtimeMs, MONTHLY_BUDGET_MS, outagesPerMonth, restoreProblems } from '../../checks/endurance.ts'
import type { SingleFaultRecord } from '../../faults/chaos.ts'
import { Ledger } from '../../ledger.ts'
import type { Workload } from '../../scenario.ts'
import { OUTAGE_MS_MAX } from '../../topologies/one-cluster.ts'
import type { SmallDiskCluster } from '../../topologies/small-disk-cluster.ts'
import { DIALECTS } from '../transactions/dialects.ts'

/** Clients write through the proxy and the cluster endpoint, and read through the reader endpoint. */
type Client = 'proxy' | 'writer' | 'reader'

/** A period of the run, and each client's downtime in it. */
type Period = { readonly name: string; readonly ms: number } & Readonly<Record<Client, number>>

const TABLE = 'endurance.ledger'
const NO_FAULT = 'no fault'
const PAUSE_MS = 100
const RESPONSE_MS_MAX = 30_000
/** The region needs this long to notice a fault, and reports that all is well until then. */
const DETECTION_MS = 5000
/** Continuous backup uploads every 10 s. */
const BACKUP_LAG_MS_MAX = 30_000
const PROBLEMS_SHOWN = 40

/** A short connect timeout would prolong an outage, as a busy server could complete no login. */
const loginAt = (names: EndpointNames, endpoint: Endpoint, msMax: number) => ({
  ...names.login(endpoint, msMax),
  connectMsMax: msMax,
})

function report(periods: readonly Period[]): void {
  const total = (some: readonly Period[], field: Client | 'ms') => some.reduce((sum, each) => sum + each[field], 0)
  const rows = [...Map.groupBy(periods, ({ name }) => name)].map(([name, some]) => {
    const meanMs = (client: Client): number => total(some, client) / some.length
    const seconds = (client: Client): number => Math.round(meanMs(client) / 100) / 10
    const row = {
      times: some.length,
      proxy: seconds('proxy'),
      'cluster endpoint': seconds('writer'),
      'reader endpoint': seconds('reader'),
    }
    return [name, name === NO_FAULT ? row : { ...row, 'allowed a month': outagesPerMonth(meanMs('proxy')) }]
  })
  console.log(`mean downtime in seconds; 99.99 % allows ${MONTHLY_BUDGET_MS / 1000} s a month:`)
  console.table(Object.fromEntries(rows))
  const percent = (some: readonly Period[]) => (100 * (1 - total(some, 'proxy') / total(some, 'ms'))).toFixed(3)
  const calm = periods.filter(({ name }) => name === NO_FAULT)
  console.log(
    `writes through the proxy were available ${percent(periods)} % of the time, ${percent(calm)} % between faults`,
  )
}

/** Restores a random second of the run, and compares it with the ledger. */
async function checkRestore({ home, engine, store }: SmallDiskCluster, { writes }: Ledger<Client>): Promise<void> {
  const [first, last] = [writes[0]!, writes.at(-1)!]
  const random = new Random(printedSeed('the restored time'))
  const time = new Date(1000 * random.between(Math.ceil(first.sentMs / 1000) + 1, Math.floor(last.sentMs / 1000)))
  await pause(Math.max(0, time.getTime() + BACKUP_LAG_MS_MAX - Date.now()))
  const startMs = performance.now()
  await home.succeeds('restore', 'demo', 'restored', '--from', store, '--at', time.toISOString())
  const names = await EndpointNames.of(home, 'restored')
  using session = await DIALECTS[engine].connect(loginAt(names, names.the('writer'), OUTAGE_MS_MAX))
  const ids = (await session.query(`SELECT id FROM ${TABLE}`)).map(({ id }) => Number(id))
  const seconds = Math.round((performance.now() - startMs) / 1000)
  console.log(`restored ${time.toISOString()} in ${seconds} s, with ${ids.length} of ${writes.length} entries`)
  assert.deepEqual(restoreProblems({ writes, nextId: last.id + 1 }, ids, time.getTime()).slice(0, PROBLEMS_SHOWN), [])
}

export const availability: Workload<SmallDiskCluster, SingleFaultRecord> = (topology, resources) => {
  const { home, engine } = topology
  let names: EndpointNames
  let endpoints: Readonly<Record<Client, Endpoint>>
  const connect = async (client: Client) => DIALECTS[engine].connect(loginAt(names, endpoints[client], RESPONSE_MS_MAX))
  const writers = resources.use(new Ledger(connect, { table: TABLE, pauseMs: PAUSE_MS }))
  // Only the times of its responses are used.
  const readers = resources.use(
    new Ledger(connect, { insert: () => `SELECT max(id) FROM ${TABLE}`, pauseMs: PAUSE_MS }),
  )
  const progress = () => Promise.all([writers.progress('proxy', 'writer'), readers.progress('reader')])
  const periods: Period[] = []

  function measure(name: string, fromMs: number, toMs: number): void {
    const of = ({ writes, acknowledged }: Ledger<Client>, client: Client): number => {
      const responsesMs = writes
        .filter((each) => each.client === client)
        .flatMap(({ id }) => acknowledged.get(id) ?? [])
      return downtimeMs(responsesMs, fromMs, toMs)
    }
    periods.push({
      name,
      ms: toMs - fromMs,
      proxy: of(writers, 'proxy'),
      writer: of(writers, 'writer'),
      reader: of(readers, 'reader'),
    })
  }

  return {
    async grown() {
      names = await EndpointNames.of(home, 'demo')
      const { pools = [] } = await home.status()
      const { dnsName, port } = pools.flatMap((pool) => pool.endpoints).find(({ mode }) => mode === 'read-write')!
      endpoints = {
        proxy: { name: dnsName, port, type: 'writer' },
        writer: names.the('writer'),
        reader: names.the('reader'),
      }
      await writers.query('writer', 'CREATE SCHEMA endurance')
      await writers.query('writer', `CREATE TABLE ${TABLE} (id int PRIMARY KEY)`)
      writers.runOn('proxy', 'writer')
      readers.runOn('reader')
      await progress()
      resources.defer(() => report(periods))
    },
    async across(inject, _, fault) {
      const calmFromMs = Date.now()
      const { startMs, heal } = await inject()
      await pause(DETECTION_MS)
      await heal()
      await progress()
      measure(fault, startMs, Date.now())
      measure(NO_FAULT, calmFromMs, startMs)
      await writers.check('writer')
    },
    async finish() {
      await Promise.all([writers.stop(), readers.stop()])
      await writers.check('writer')
      await checkRestore(topology, writers)
    },
    history: () => ({ periods, writes: writers.writes, errors: [...writers.errors, ...readers.errors] }),
  }
}
