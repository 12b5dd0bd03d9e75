/** What continuous backup costs under load, and how far it is behind. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { whenWeEnd } from '../../test/support/harness/child-processes.ts'
import { pause } from '../../test/support/harness/waiting.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { bulkLoad, type Reach, runLoad } from '../pgbench/load.ts'
import type { BenchTable } from '../table.ts'
import { processorTime } from '../volume/processor-time.ts'

const CLIENTS = 8
/** The first complete copy is stored before the load is measured. */
const FIRST_COPY_MS_MAX = 600_000
const GROUPS = ['region', 'storage nodes', 'file server'] as const

export interface CostSettings {
  readonly scale: number
  readonly seconds: number
  readonly rounds: number
}

interface Side {
  readonly name: string
  readonly home: RegionHome
  transactions: number
  readonly processorUs: number[]
}

export async function reachOf(home: RegionHome, cluster = 'demo'): Promise<Reach> {
  const { name, port } = await home.writer(cluster)
  return { socketFolder: join(home.root, 'instances', name, 'run'), port, user: SUPERUSER }
}

/** The processor time of the programs in `GROUPS`. */
async function usedUs(home: RegionHome): Promise<number[]> {
  const { pid, storageNodes } = await home.status()
  const zones = [...new Set(storageNodes.map((node) => node.pid))].filter((each) => each !== null)
  const { serverPid } = await home.writer()
  return [[pid], zones, serverPid === null ? [] : [serverPid]].map((pids) => processorTime(pids).runUs)
}

/** The first automated snapshot is created with the cluster, and copies everything, too. */
async function isStored(home: RegionHome): Promise<boolean> {
  const { DBClusterSnapshots = [] } = await home.api((rds) => rds.describeDBClusterSnapshots({}))
  return !Number.isNaN(await latestMs(home)) && DBClusterSnapshots.some(({ Status }) => Status === 'available')
}

/** Waits for the first complete copies. */
export async function untilStored(home: RegionHome): Promise<void> {
  for (const endMs = Date.now() + FIRST_COPY_MS_MAX; !(await isStored(home)); await pause(1000))
    if (Date.now() > endMs) throw new Error('the first complete copies were not stored')
}

const latestMs = async (home: RegionHome): Promise<number> =>
  Date.parse((await home.status()).clusters[0]?.backup?.latest ?? '')

async function measureSlice(side: Side, seconds: number): Promise<void> {
  const before = await usedUs(side.home)
  const { transactions } = await runLoad(await reachOf(side.home), 'tpc-b', CLIENTS, seconds)
  const after = await usedUs(side.home)
  side.transactions += transactions
  after.forEach((us, i) => {
    side.processorUs[i] = (side.processorUs[i] ?? 0) + us - (before[i] ?? 0)
  })
}

function costTable(sides: readonly Side[], settings: CostSettings, lagsMs: readonly number[]): BenchTable {
  const perTransaction = ({ processorUs, transactions }: Side): number[] => processorUs.map((us) => us / transactions)
  return {
    title: 'processor time for a TPC-B transaction',
    compared: 'two regions on one machine, one with continuous backup into a folder, under load in turn',
    settings: { PostgreSQL: 17, clients: CLIENTS, ...settings },
    columns: [...GROUPS, 'all of them'].map((name) => ({ name, unit: 'us' })),
    ratio: { column: 'all of them', baseline: 'without backup', better: 'lower' },
    rows: sides.map((side) => {
      const values = perTransaction(side)
      return { name: side.name, values: [...values, values.reduce((sum, us) => sum + us, 0)] }
    }),
    notes: [`the latest restorable time was ${Math.round(Math.max(...lagsMs) / 1000)} s old at most, under load`],
  }
}

/** Measures two regions, with and without backup, in turn. */
export async function measureCost(settings: CostSettings, log: (line: string) => void): Promise<BenchTable> {
  const store = mkdtempSync(join(tmpdir(), 'borealis-backup-'))
  whenWeEnd(() => rmSync(store, { recursive: true, force: true }))
  const sides: Side[] = []
  try {
    for (const name of ['without backup', 'with backup']) {
      log(`starting a region ${name}`)
      const home = await RegionHome.make([])
      sides.push({ name, home, transactions: 0, processorUs: [] })
      if (sides.length > 1) home.environment.BOREALIS_BACKUP_STORE = store
      await home.up()
      await bulkLoad(await reachOf(home), settings.scale)
    }
    const backed = sides[1]?.home as RegionHome
    log('waiting for the first complete copies')
    await untilStored(backed)
    const lagsMs: number[] = []
    for (let round = 0; round < settings.rounds; round++) {
      log(`round ${round + 1} of ${settings.rounds}`)
      for (const side of sides) await measureSlice(side, settings.seconds)
      lagsMs.push(Date.now() - (await latestMs(backed)))
    }
    return costTable(sides, settings, lagsMs)
  } finally {
    for (const { home } of sides) await home[Symbol.asyncDispose]()
    rmSync(store, { recursive: true, force: true })
  }
}
