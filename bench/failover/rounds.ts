/** Repeatedly kills or freezes a writer under full load. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { pause, until } from '../../test/support/harness/waiting.ts'
import { EndpointNames } from '../../test/support/load/endpoint-client.ts'
import { identities, instanceProcesses, signalAll } from '../../test/support/region/instance-processes.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { connectTo, PlainCluster } from '../cluster/plain-cluster.ts'
import { SteadyLoad } from '../cluster/steady-load.ts'
import { PROBE_ANSWER_MS_MAX, PROBE_SCHEMA, WriteProbe } from '../cluster/write-probe.ts'
import { bulkLoad, type Reach } from '../pgbench/load.ts'
import type { FailoverSettings } from './settings.ts'
import { FailoverWatch, type Timeline } from './timeline.ts'

const CLUSTER = 'demo'
/** The duration of full load before each failure, until the throughput is stable. */
const LOADED_MS = 2500
/** The time limit on a busy machine. */
const OUTAGE_MS_MAX = 240_000

export interface Outages {
  readonly name: string
  readonly outagesMs: readonly number[]
  readonly lost: number
  readonly acknowledged: number
  readonly timelines: readonly Timeline[]
  /** The durations of redo, from the engines' logs. */
  readonly redoSeconds: readonly number[]
}

async function reachOfWriter(home: RegionHome): Promise<Reach> {
  // A reader accepts read-only sessions while it is promoted in place.
  const find = () => home.writer(CLUSTER).then((writer) => (writer.state === 'available' ? writer : undefined))
  const { name, port } = await until('the writer is available', find, OUTAGE_MS_MAX)
  return { socketFolder: join(home.root, 'instances', name, 'run'), port, user: SUPERUSER }
}

/** Waits until a reader can take over. */
const untilWhole = (home: RegionHome): Promise<unknown> =>
  until(
    'writer and reader are available',
    async () =>
      (await home.status()).instances.every(({ state, role, lagMs }) => {
        return state === 'available' && (role === 'writer' || lagMs !== null)
      }),
    OUTAGE_MS_MAX,
  )

/** The duration of redo in the engine's last recovery, from its log. */
function redoSeconds(home: RegionHome, instance: string): number | undefined {
  const folder = join(home.root, 'instances', instance, 'logs')
  const text = readdirSync(folder).map((file) => readFileSync(join(folder, file), 'utf8'))
  const said = text.join('').matchAll(/redo done at .* elapsed: ([\d.]+) s/g)
  const last = [...said].at(-1)?.[1]
  return last === undefined ? undefined : Number(last)
}

/** Measures a cluster with one reader. */
export async function borealisOutages(settings: FailoverSettings): Promise<Outages[]> {
  const { scale, clients, memoryMib, rounds, hungRounds, log } = settings
  await using home = await RegionHome.make(['--memory-mib', `${memoryMib}`, '--readers', '1'])
  home.environment.BOREALIS_HOSTS_FILE = EndpointNames.makeHostsFile(home)
  await home.up()
  await bulkLoad(await reachOfWriter(home), scale)
  const superuser = await home.superuser(CLUSTER)
  await superuser.query(`${PROBE_SCHEMA}; GRANT ALL ON probe TO postgres`)
  // Recovery must only replay WAL of the measured load, not of the bulk load.
  await superuser.query('CHECKPOINT')
  await superuser.end()
  log(`borealis: loaded scale ${scale}`)
  const names = await EndpointNames.of(home, CLUSTER)
  const probe = new WriteProbe(() => names.connect(names.the('writer'), PROBE_ANSWER_MS_MAX))
  const load = new SteadyLoad(clients, () => reachOfWriter(home))
  const round = async (what: 'killed' | 'hung') => {
    await untilWhole(home)
    await pause(LOADED_MS)
    const writer = await home.writer(CLUSTER)
    const watch = new FailoverWatch(home, CLUSTER, writer)
    const outageMs = await probe.outage(() => {
      if (what === 'killed') signalAll(identities([writer.pid]), 'SIGKILL')
      else signalAll(instanceProcesses(writer), 'SIGSTOP')
    }, OUTAGE_MS_MAX)
    const timeline = await watch.end(outageMs)
    // Otherwise sessions of pgbench could wait for the frozen server until TCP times out.
    if (what === 'hung') load.restart()
    const redo = timeline.started === undefined ? undefined : redoSeconds(home, (await home.writer(CLUSTER)).name)
    log(`borealis, writer ${what}: ${Math.round(outageMs)} ms; ${timelineText(timeline)}; redo ${redo ?? '-'} s`)
    return { outageMs, timeline, redo }
  }
  const several = async (what: 'killed' | 'hung', count: number) => {
    const done: Awaited<ReturnType<typeof round>>[] = []
    for (let i = 0; i < count; i++) done.push(await round(what))
    return done
  }
  try {
    const killed = await several('killed', rounds)
    const hung = await several('hung', hungRounds)
    await untilWhole(home)
    await Promise.all([probe.stop(), load.stop()])
    const client = await home.superuser(CLUSTER)
    const counts = await probe.lost(client)
    await client.end()
    const row = (name: string, of: typeof killed): Outages => ({
      name,
      ...counts,
      outagesMs: of.map(({ outageMs }) => outageMs),
      timelines: of.map(({ timeline }) => timeline),
      redoSeconds: of.flatMap(({ redo }) => redo ?? []),
    })
    return [row('borealis, writer killed', killed), ...(hung.length > 0 ? [row('borealis, writer hung', hung)] : [])]
  } finally {
    await Promise.all([probe.stop(), load.stop()])
  }
}

const timelineText = (timeline: Timeline): string =>
  Object.entries(timeline)
    .map(([phase, ms]) => `${phase} ${Math.round(ms)}`)
    .join(', ')

/** Measures PostgreSQL on a local disk. The failure is known at once, so the time to detect it is not included. */
export async function plainOutages(settings: FailoverSettings): Promise<Outages[]> {
  const { scale, clients, plainRounds, folder, buffersBytes, log } = settings
  if (plainRounds === 0) return []
  const cluster = await PlainCluster.create(folder, buffersBytes)
  try {
    await bulkLoad(cluster.reach, scale)
    const client = await connectTo(cluster.reach)
    await client.query(PROBE_SCHEMA)
    await client.query('CHECKPOINT')
    client.drop()
    log(`ext4: loaded scale ${scale}`)
    const measure = async (
      name: string,
      recover: () => Promise<void>,
      after: () => Promise<void>,
    ): Promise<Outages> => {
      const outagesMs: number[] = []
      const counts = { lost: 0, acknowledged: 0 }
      for (let i = 0; i < plainRounds; i++) {
        await after()
        const first = await connectTo(cluster.reach)
        await first.query('TRUNCATE probe')
        first.drop()
        const probe = new WriteProbe(() => connectTo(cluster.reach, PROBE_ANSWER_MS_MAX))
        const load = new SteadyLoad(clients, async () => cluster.reach)
        try {
          await pause(LOADED_MS)
          outagesMs.push(
            await probe.outage(async () => {
              cluster.killPrimary()
              await recover()
            }, OUTAGE_MS_MAX),
          )
        } finally {
          await Promise.all([probe.stop(), load.stop()])
        }
        const last = await connectTo(cluster.reach)
        const { lost, acknowledged } = await probe.lost(last)
        last.drop()
        counts.lost += lost
        counts.acknowledged += acknowledged
        log(`${name}: ${Math.round(outagesMs.at(-1) ?? 0)} ms, ${lost} of ${acknowledged} lost`)
      }
      return { name, outagesMs, ...counts, timelines: [], redoSeconds: [] }
    }
    return [
      await measure(
        'ext4, restarted in place',
        () => cluster.restartPrimary(),
        async () => {},
      ),
      await measure(
        'ext4, standby promoted',
        () => cluster.promote(),
        () => cluster.addStandbys(1),
      ),
    ]
  } finally {
    await cluster.stop()
  }
}
