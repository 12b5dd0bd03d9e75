/** The effect of describe calls on a database: alternating slices of TPC-B with and without 500 calls per second. */
import { Agent } from 'node:http'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { readAccessKey } from '../../src/cli/client/credentials.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import { homeAt } from '../../src/host/home/home.ts'
import type { Signing } from '../../test/support/api/signed-request.ts'
import { RegionHome } from '../../test/support/region/region-home.ts'
import { bulkLoad, type Reach, runLoad } from '../pgbench/load.ts'
import { processTimeUs } from '../pgbench/side.ts'
import type { BenchTable } from '../table.ts'
import { median } from '../volume/samples.ts'
import { repeated } from './requests.ts'

const PER_SECOND = 500
/** The calls are evenly distributed, not sent in bursts. */
const APART_MS = 1000 / PER_SECOND
const SCALE = 10
const CLIENTS = 8
const SECONDS = 8
const ROUNDS = 7
const MEMORY_MIB = 256
const FORM = 'Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier=demo'

interface Slice {
  readonly tps: number
  readonly describes: number
  /** The shares of all cores that the region (including the API) and the client used. */
  readonly regionShare: number
  readonly clientShare: number
}

interface Sides {
  readonly reach: Reach
  readonly regionPid: number
  readonly send: () => Promise<number>
}

/** Sends calls at a constant rate, even if some are slow. @returns their number */
async function describeSteadily(send: () => Promise<number>, signal: AbortSignal): Promise<number> {
  const startedMs = performance.now()
  const sent: Promise<number>[] = []
  while (!signal.aborted) {
    const due = Math.floor(((performance.now() - startedMs) / 1000) * PER_SECOND)
    while (sent.length < due) sent.push(send())
    await pause(APART_MS)
  }
  return (await Promise.all(sent)).length
}

async function slice({ reach, regionPid, send }: Sides, describes: boolean): Promise<Slice> {
  const end = new AbortController()
  const before = { region: processTimeUs(regionPid), client: process.cpuUsage(), atMs: performance.now() }
  const describing = describes ? describeSteadily(send, end.signal) : Promise.resolve(0)
  const { tps } = await runLoad(reach, 'tpc-b', CLIENTS, SECONDS)
  end.abort()
  const count = await describing
  const { user, system } = process.cpuUsage(before.client)
  const machineUs = (performance.now() - before.atMs) * 1000 * availableParallelism()
  return {
    tps,
    describes: count / SECONDS,
    regionShare: (processTimeUs(regionPid) - before.region) / machineUs,
    clientShare: (user + system) / machineUs,
  }
}

async function sidesOf(home: RegionHome, agent: Agent): Promise<Sides> {
  const { api, pid, instances } = await home.status()
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const signing: Signing = {
    endpoint: `http://${api}`,
    region,
    credentials: { accessKeyId: id, secretAccessKey: secret },
  }
  const { name = '', port = 0 } = instances[0] ?? {}
  return {
    reach: { socketFolder: join(home.root, 'instances', name, 'run'), port, user: SUPERUSER },
    regionPid: pid,
    send: (await repeated({ api: signing, agent, form: FORM })).send,
  }
}

export async function besideLoad(log: (line: string) => void): Promise<BenchTable[]> {
  await using home = await RegionHome.make(['--memory-mib', `${MEMORY_MIB}`])
  await home.up()
  const agent = new Agent({ keepAlive: true, maxSockets: 16 })
  const slices = { alone: [] as Slice[], beside: [] as Slice[] }
  try {
    const sides = await sidesOf(home, agent)
    await bulkLoad(sides.reach, SCALE)
    await runLoad(sides.reach, 'tpc-b', CLIENTS, SECONDS)
    for (let round = 0; round < ROUNDS; round++)
      // Alternates the order, so that other load affects both sides.
      for (const which of round % 2 === 0 ? (['alone', 'beside'] as const) : (['beside', 'alone'] as const)) {
        const one = await slice(sides, which === 'beside')
        log(`${which}: ${Math.round(one.tps)} tps, ${Math.round(one.describes)} describe calls per second`)
        slices[which].push(one)
      }
  } finally {
    agent.destroy()
  }
  const of = (which: keyof typeof slices, figure: keyof Slice): number =>
    median(slices[which].map((each) => each[figure]))
  const row = (name: string, which: keyof typeof slices) => ({
    name,
    values: (['tps', 'describes', 'regionShare', 'clientShare'] as const).map((figure) => of(which, figure)),
  })
  return [
    {
      title: 'TPC-B beside describe calls',
      compared: `a fully loaded writer without and with ${PER_SECOND} describe calls per second`,
      settings: { PostgreSQL: 17, scale: SCALE, clients: CLIENTS, 'seconds of each slice': SECONDS, rounds: ROUNDS },
      columns: [
        { name: 'throughput', unit: 'tps' },
        { name: 'describes', unit: '1/s' },
        { name: 'region', unit: 'share of all cores' },
        { name: 'client', unit: 'share of all cores' },
      ],
      ratio: { column: 'throughput', baseline: 'alone', better: 'higher' },
      rows: [row('alone', 'alone'), row('with 500 describe calls per second', 'beside')],
      notes: ['medians of the slices; all processes, including the client, share one busy machine'],
    },
  ]
}
