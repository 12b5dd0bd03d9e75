/** The lag of a reader in another region, and the time to copy a cluster there and to catch up */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { SUPERUSER } from '../src/engine/postgres/sql/role-names.ts'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { PairedRegions, succeeds } from '../test/support/global/paired-regions.ts'
import { pause, until } from '../test/support/harness/waiting.ts'
import type { RegionHome } from '../test/support/region/region-home.ts'
import { connectTo } from './cluster/plain-cluster.ts'
import { whole } from './options.ts'
import { bulkLoad, findPgbench, type Reach, runLoad } from './pgbench/load.ts'
import { BEAT_SCHEMA, readerLag } from './replicas/lag.ts'
import type { Bench, BenchRow } from './table.ts'
import { median, quantile } from './volume/samples.ts'

const CLIENTS = 8
/** The pause of the sessions that measure the lag, which would otherwise be a load of their own. */
const PROBE_MS = 10
const CUT_SECONDS = 10
const READY_MS_MAX = 300_000

function settingsOf(args: readonly string[]) {
  const text = { type: 'string' } as const
  const options = {
    quick: { type: 'boolean' },
    scale: text,
    seconds: text,
    copies: text,
    'round-trip-ms': text,
  } as const
  const { values } = parseArgs({ args: [...args], options })
  return {
    scale: whole('scale', values.scale, values.quick ? 2 : 10),
    seconds: whole('seconds', values.seconds, values.quick ? 10 : 30),
    copies: whole('copies', values.copies, 6),
    roundTripMs: whole('round-trip-ms', values['round-trip-ms'], 80),
  }
}

async function onlyInstance(home: RegionHome): Promise<Reach> {
  const available = async () => (await home.status()).instances.find(({ state }) => state === 'available')
  const { name, port } = await until('the instance is available', available, READY_MS_MAX)
  return { socketFolder: join(home.root, 'instances', name, 'run'), port, user: SUPERUSER }
}

/** @returns the seconds until the reader shows a change that is made now */
async function secondsToCatchUp(writer: Reach, reader: Reach): Promise<number> {
  const startedMs = performance.now()
  const [there, here] = [await connectTo(writer), await connectTo(reader)]
  const { rows } = await there.query('UPDATE beat SET number = number + 1 RETURNING number')
  const isShown = async () => (await here.query('SELECT number FROM beat')).rows[0]?.number === rows[0]?.number
  await until('the reader has caught up', isShown, READY_MS_MAX)
  for (const session of [there, here]) session.drop()
  return (performance.now() - startedMs) / 1000
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  findPgbench()
  const { scale, seconds, copies, roundTripMs } = settingsOf(args)
  const upArguments = ['--no-demo', '--memory-mib', '512', '--copies', `${copies}`]
  await using regions = await PairedRegions.start({ upArguments, roundTripMs })
  const { east, west, relay } = regions
  await succeeds(east, 'cluster', 'create', 'shop', '--readers', '0')
  const writer = await onlyInstance(east)
  await bulkLoad(writer, scale)
  const session = await connectTo(writer)
  await session.query(BEAT_SCHEMA)
  await session.query('CHECKPOINT')
  const { tps: tpsMax } = await runLoad(writer, 'tpc-b', CLIENTS, Math.ceil(seconds / 2))
  log(`without a secondary: ${Math.round(tpsMax)} tps`)

  await succeeds(east, 'global', 'create', 'world', 'shop')
  const copyStartedMs = performance.now()
  await succeeds(west, 'global', 'add', 'world')
  const reader = await onlyInstance(west)
  const copySeconds = (performance.now() - copyStartedMs) / 1000
  const volumeMib = ((await east.status()).clusters[0]?.volume.bytesUsed ?? 0) / 2 ** 20
  log(`the secondary answers after ${copySeconds.toFixed(1)} s`)

  const measure = async (name: string, rate: number | undefined, duration: number): Promise<BenchRow> => {
    await secondsToCatchUp(writer, reader)
    const [probe, bytes] = [await connectTo(reader), relay.bytes]
    const [lagsMs, load] = await Promise.all([
      readerLag(session, probe, duration, PROBE_MS),
      rate === 0 ? undefined : runLoad(writer, 'tpc-b', CLIENTS, duration, rate),
    ])
    probe.drop()
    const values = [median(lagsMs), quantile(lagsMs, 0.99), Math.max(...lagsMs)]
    log(`${name}: ${values.map(Math.round).join(', ')} ms`)
    return { name, values: [...values, load?.tps ?? null, (relay.bytes - bytes) / 1024 / duration] }
  }
  const half = Math.ceil(tpsMax / 2)
  const rows = [
    await measure('no other load', 0, Math.ceil(seconds / 3)),
    await measure('half of the maximum', half, seconds),
    await measure('unlimited load', undefined, Math.ceil(seconds / 2)),
  ]
  session.drop()

  await secondsToCatchUp(writer, reader)
  relay.cut()
  await Promise.all([runLoad(writer, 'tpc-b', CLIENTS, CUT_SECONDS, half), pause(CUT_SECONDS * 1000)])
  relay.heal()
  const catchUpSeconds = await secondsToCatchUp(writer, reader)

  return [
    {
      title: 'lag of a reader in another region (TPC-B)',
      compared: "the time from the acknowledgement of a commit until a session on the secondary's reader shows it",
      settings: { PostgreSQL: 17, scale, clients: CLIENTS, seconds, copies, 'round trip': `${roundTripMs} ms` },
      columns: [
        ...['p50', 'p99', 'longest'].map((name) => ({ name, unit: 'ms' })),
        { name: 'load', unit: 'tps' },
        { name: 'network', unit: 'KiB/s' },
      ],
      ratio: { column: 'p50', baseline: 'no other load', better: 'lower' },
      rows,
      notes: [
        `the maximum is that of the writer without a secondary: ${Math.round(tpsMax)} tps`,
        `the secondary's reader answered ${copySeconds.toFixed(1)} s after it was created, with ${Math.round(volumeMib)} MiB in the volume`,
        `it caught up ${catchUpSeconds.toFixed(1)} s after an interruption of ${CUT_SECONDS} s under half of the maximum`,
        'both regions run on one machine, so the secondary takes processor time from the writer',
      ],
    },
  ]
}
