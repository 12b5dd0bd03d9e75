/**
 * Opens arbitrary LSNs of a history under load, and lets PostgreSQL recover:
 *
 *   node test/support/faults/lsn-recovery.ts [--lsns 200] [--load-s 60] [--clients 8] [--seed S]
 *     [--engine-version 17.12] [--branch-every 2]
 *
 * A cluster is under load while parts of it are killed, and the kernel is made to write back halves of
 * pages. Then random LSNs of its history are opened, as a view with a local overlay or as a branch. PostgreSQL must
 * recover from each: every transfer that was durable at that LSN exists, and none from later; indexes, tables, balances,
 * checksums and the file system are intact. The last line is `N passed, N failed`.
 */
import { parseArgs } from 'node:util'
import { Random } from '../../../sim/random.ts'
import { homeAt, instanceFolder } from '../../../src/host/home/home.ts'
import { VolumeDataFiles } from '../../../src/instance/files/data-files.ts'
import { attachHistory } from '../../../src/instance/files/history-files.ts'
import { dataDirectoryOf } from '../../../src/instance/resources/instance-folder.ts'
import { type Lsn, lsn, parseVolumeName } from '../../../src/protocol/lsn.ts'
import { isAnnulled, type Truncation } from '../../../src/protocol/truncation.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import { checkDatabase } from '../engines/database-checks.ts'
import { PastEngine } from '../engines/engine-at-lsn.ts'
import { pause } from '../harness/waiting.ts'
import { presentTransfers } from '../load/tpcb.ts'
import { CLUSTER, LoadedCluster } from '../region/loaded-cluster.ts'
import { crash, VICTIMS } from '../region/region-crashes.ts'
import { findTornPages, tearPages } from './page-tearing.ts'

export type Kind = 'view' | 'branch'

export interface PointReport {
  readonly at: Lsn
  readonly kind: Kind
  /** The time until PostgreSQL accepted connections; for a branch, including its creation. */
  readonly openMs: number
  readonly checkMs: number
  readonly transfers: number
  readonly problems: readonly string[]
}

export interface History {
  readonly cluster: LoadedCluster
  /** LSNs up to which the volume was durable: consistency points. */
  readonly durablePoints: readonly Lsn[]
  /** LSN ranges that were truncated by openings after a crash: they contain no log. */
  readonly truncations: readonly Truncation[]
}

const NOTE_MS = 20
/** The load between two crashes. */
const CRASH_AFTER_MS = 6000
/** The time limit on a busy machine. */
const TRANSFERS_MIN = 300

/** @param loadMs the duration of the load, during which parts of the cluster are killed */
export async function makeHistory(
  seed: number,
  clients: number,
  loadMs: number,
  engineVersion?: string,
): Promise<History> {
  const cluster = await LoadedCluster.make(seed, clients, engineVersion)
  const random = new Random(seed).fork('crashes')
  const durablePoints = new Set<Lsn>()
  try {
    const data = dataDirectoryOf(instanceFolder(homeAt(cluster.home.root), (await cluster.home.writer()).name))
    cluster.start()
    const end = performance.now() + loadMs
    while (performance.now() < end || cluster.load.acknowledged < TRANSFERS_MIN) {
      const next = performance.now() + random.between(CRASH_AFTER_MS / 2, CRASH_AFTER_MS)
      while (performance.now() < next) {
        durablePoints.add(cluster.load.durable)
        using _ = tearPages(data)
        await pause(NOTE_MS)
      }
      if (performance.now() < end) await crash(cluster.home, random.pick(VICTIMS), random.pick(['a', 'b', 'c']))
    }
    await cluster.stop()
    const problems = await cluster.check()
    if (problems.length > 0) throw new Error(`the head of the history: ${problems.join('; ')}`)
    const { truncations } = await cluster.fleet.volumes.get(cluster.volume)
    return { cluster, durablePoints: [...durablePoints].filter((at) => at >= cluster.began), truncations }
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
}

async function opened<T>(
  { home, fleet, volume, engineVersion }: LoadedCluster,
  at: Lsn,
  kind: Kind,
  use: (place: Pick<PastEngine, 'superuser' | 'checkAllPages'>) => Promise<T>,
): Promise<T> {
  if (kind === 'view') {
    await using engine = await PastEngine.start(fleet, volume, at, engineVersion)
    return await use(engine)
  }
  const region = homeAt(home.root)
  const name = `at-${at}`
  try {
    await ask(region, 'branch', { source: CLUSTER, name, at: { lsn: at } })
    return await use({ superuser: () => home.superuser(name), checkAllPages: async () => [] })
  } finally {
    await home.borealis('cluster', 'delete', name)
  }
}

/** Checks the file system at that LSN, before the engine changes anything. */
async function checkFiles({ fleet, volume }: LoadedCluster, at: Lsn): Promise<string[]> {
  const view = await fleet.volumes.view(volume, at)
  try {
    const files = await attachHistory(view)
    return [...files.check(), ...(await findTornPages(new VolumeDataFiles(files)))]
  } finally {
    await view.close()
  }
}

/** @param checksAllPages runs `pg_checksums` on a view as well, which takes as long as all other checks */
export async function provePoint(
  { cluster }: History,
  at: Lsn,
  kind: Kind,
  checksAllPages = true,
): Promise<PointReport> {
  const { load, home } = cluster
  const problems: string[] = []
  let [openMs, checkMs, transfers] = [0, 0, 0]
  try {
    problems.push(...(await checkFiles(cluster, at)))
    const startedMs = performance.now()
    await opened(cluster, at, kind, async (place) => {
      openMs = performance.now() - startedMs
      const client = await place.superuser()
      const present = await presentTransfers(client)
      for (const numbers of present.values()) transfers += numbers.size
      problems.push(...load.judge(present, at))
      problems.push(...(await checkDatabase(client)).problems)
      // The branch accepts changes and keeps them.
      await client.query('UPDATE accounts SET balance = balance; CHECKPOINT')
      await client.end()
      if (checksAllPages) problems.push(...(await place.checkAllPages()))
      checkMs = performance.now() - startedMs - openMs
      if (kind === 'branch') problems.push(...(await checkBranchCopies(cluster, `at-${at}`)))
    })
  } catch (error) {
    const logs = kind === 'branch' ? `\n${home.logs()}` : ''
    problems.push(`${error instanceof Error ? error.stack : error}${logs}`)
  }
  return { at, kind, openMs: Math.round(openMs), checkMs: Math.round(checkMs), transfers, problems }
}

async function checkBranchCopies(cluster: LoadedCluster, name: string): Promise<string[]> {
  const { clusters } = await cluster.home.status()
  const volume = parseVolumeName(clusters.find((each) => each.name === name)?.volume.id ?? '')
  return volume === undefined ? [`branch ${name} has no volume`] : cluster.checkCopies(volume)
}

/** Each crash truncates 256 MiB of LSNs, much more than the log is long: all of these show the same content. */
const TRUNCATED_SHARE = 0.05

/** Chooses an LSN: a durable consistency point, or any. */
export function pickPoint({ cluster, durablePoints, truncations }: History, random: Random): Lsn {
  if (durablePoints.length > 0 && random.chance(0.5)) return random.pick(durablePoints)
  const mayBeTruncated = random.chance(TRUNCATED_SHARE)
  for (;;) {
    const at = lsn(random.between(cluster.began, cluster.load.durable))
    if (mayBeTruncated || !isAnnulled(truncations, at)) return at
  }
}

const ALL_PAGES_EVERY = 10

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      lsns: { type: 'string', default: '200' },
      'load-s': { type: 'string', default: '60' },
      clients: { type: 'string', default: '8' },
      seed: { type: 'string', default: `${Date.now() % 0x7fff_ffff}` },
      'engine-version': { type: 'string' },
      'branch-every': { type: 'string', default: '2' },
    },
  })
  const seed = Number(values.seed)
  console.log(`seed ${seed}`)
  const history = await makeHistory(
    seed,
    Number(values.clients),
    Number(values['load-s']) * 1000,
    values['engine-version'],
  )
  const { cluster } = history
  await using _ = cluster
  const { counts } = cluster.upkeep
  console.log(
    JSON.stringify({ acknowledged: cluster.load.acknowledged, from: cluster.began, to: cluster.load.durable }),
  )
  console.log(JSON.stringify(counts))
  const random = new Random(seed).fork('points')
  const reports: PointReport[] = []
  for (let i = 0; i < Number(values.lsns); i++) {
    const kind = (i + 1) % Number(values['branch-every']) === 0 ? 'branch' : 'view'
    const report = await provePoint(history, pickPoint(history, random), kind, i % ALL_PAGES_EVERY === 0)
    reports.push(report)
    console.log(JSON.stringify({ i, ...report }))
  }
  for (const kind of ['view', 'branch'] as const) {
    const times = reports.filter((report) => report.kind === kind).map(({ openMs }) => openMs)
    times.sort((a, b) => a - b)
    console.log(`${kind}: open ${times[times.length >> 1]} ms in the median, ${times.at(-1)} ms at most`)
  }
  const failed = reports.filter(({ problems }) => problems.length > 0)
  for (const { at, kind, problems } of failed)
    console.log(`FAILED ${kind} at ${at}: ${problems.slice(0, 5).join('\n')}`)
  console.log(`${reports.length - failed.length} passed, ${failed.length} failed`)
  return failed.length === 0
}

if (import.meta.main) process.exitCode = (await main()) ? 0 : 1
