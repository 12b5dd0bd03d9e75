/** The time to create a cluster, to restart it, and to recover after a kill under load. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { pause } from '../../test/support/harness/waiting.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import type { BenchTable } from '../table.ts'
import { residentBytes } from '../volume/processor-time.ts'
import { median } from '../volume/samples.ts'
import { bulkLoad, type Reach, runLoad } from './load.ts'
import type { Settings } from './settings.ts'
import { nodeProcesses } from './side.ts'

const CLIENTS = 8
const LOADED_SCALE = 20
const TRIES = 3
/** Time for the background work after a start, so that it does not delay the stop. */
const REST_MS = 4000

async function timed(what: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await what()
  return (performance.now() - startedMs) / 1000
}

async function firstQuery(home: RegionHome): Promise<void> {
  const client = await home.connect()
  await client.query('SELECT 1')
  await client.end()
}

async function killEverything(home: RegionHome): Promise<void> {
  const { pid, agentPid, instances, storageNodes } = await home.status()
  const all = [
    pid,
    agentPid,
    ...instances.flatMap((each) => [...(each.pid === null ? [] : nodeProcesses(each.pid)), each.enginePid]),
    ...storageNodes.map((each) => each.pid),
  ]
  for (const each of new Set(all)) if (each !== null) process.kill(each, 'SIGKILL')
}

interface Times {
  readonly create: number
  readonly restart: number[]
  readonly recover: number[]
  readonly instanceMiB: number
}

async function measure(home: RegionHome, { log, seconds }: Settings): Promise<Times> {
  const create = await timed(async () => {
    await home.up()
    await firstQuery(home)
  })
  log(`from an empty home to the first query: ${create.toFixed(1)} s`)
  const { port, name } = await home.writer()
  const reach: Reach = { socketFolder: join(home.root, 'instances', name, 'run'), port, user: SUPERUSER }
  await bulkLoad(reach, LOADED_SCALE)
  await runLoad(reach, 'tpc-b', CLIENTS, seconds)
  const { pid } = await home.writer()
  assert(pid !== null)
  const instanceMiB = residentBytes(nodeProcesses(pid)) / 2 ** 20
  const restart: number[] = []
  const recover: number[] = []
  for (let i = 0; i < TRIES; i++) {
    await pause(REST_MS)
    restart.push(
      await timed(async () => {
        await home.down()
        await home.up()
        await firstQuery(home)
      }),
    )
    log(`stopped, started, first query: ${restart.at(-1)?.toFixed(1)} s`)
    const load = runLoad(reach, 'tpc-b', CLIENTS, 1000).catch(() => {})
    await pause(seconds * 1000)
    await killEverything(home)
    recover.push(
      await timed(async () => {
        await home.up()
        await firstQuery(home)
      }),
    )
    log(`killed under load, started, first query: ${recover.at(-1)?.toFixed(1)} s`)
    // Sessions that waited for locks only end when the restart has cleaned up.
    await load
  }
  return { create, restart, recover, instanceMiB }
}

export async function life(settings: Settings): Promise<BenchTable> {
  const home = await RegionHome.make([])
  try {
    const { create, restart, recover, instanceMiB } = await measure(home, settings)
    const row = (name: string, seconds: number, most: number) => ({ name, values: [seconds, most, seconds / most] })
    return {
      title: 'a cluster, with `borealis up` and `borealis down`',
      compared: 'time to the first query, compared with its limit',
      settings: {
        PostgreSQL: 17,
        scale: LOADED_SCALE,
        clients: CLIENTS,
        tries: TRIES,
        'memory of the instance beside its engine, after the load': `${Math.round(instanceMiB)} MiB`,
      },
      columns: [
        { name: 'time', unit: 's' },
        { name: 'limit', unit: 's' },
        { name: 'of the limit', unit: 'ratio' },
      ],
      ratio: { column: 'time', baseline: 'created in an empty home', better: 'lower' },
      rows: [
        row('created in an empty home', create, 6),
        row('stopped and started', median(restart), 3),
        row('everything killed under load, started', median(recover), 5),
      ],
      notes: [
        `all: restarts ${restart.map((s) => s.toFixed(1)).join(' ')}; recoveries ${recover.map((s) => s.toFixed(1)).join(' ')}`,
      ],
    }
  } finally {
    await home[Symbol.asyncDispose]()
  }
}
