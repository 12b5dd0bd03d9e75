/** Runs the loads of `pgbench` and `sysbench` against a region and the engine's own replication, on the same three hosts. */
import { join } from 'node:path'
import { socketFile } from '../../src/engine/mysql/files/socket-file.ts'
import { withSession } from '../../src/engine/mysql/sql/session.ts'
import { ADMINISTRATOR } from '../../src/engine/mysql/sql/user-names.ts'
import { BUFFERS_SHARE } from '../../src/engine/postgres/defaults/settings.ts'
import { SUPERUSER } from '../../src/engine/postgres/sql/role-names.ts'
import type { HostsRegion } from '../../test/support/hosts/hosts-region.ts'
import { findPgbench } from '../pgbench/load.ts'
import type { Settings } from '../pgbench/settings.ts'
import { type MeasuredSide, nodeProcesses } from '../pgbench/side.ts'
import { withStandbys } from '../pgbench/sides.ts'
import { prepare, runSlices as runPgbenchSlices } from '../pgbench/slices.ts'
import { rateTable as pgbenchTable } from '../pgbench/tables.ts'
import { findSysbench } from '../sysbench/program.ts'
import type { SysbenchSettings } from '../sysbench/settings.ts'
import { type MeasuredMysql, SESSION_MS_MAX, withReplicas } from '../sysbench/sides.ts'
import { runBulkLoads, runSlices as runSysbenchSlices } from '../sysbench/slices.ts'
import { rateTable as sysbenchTable } from '../sysbench/tables.ts'
import type { BenchTable } from '../table.ts'
import { delayNetwork, type NetworkDelay } from './network-delay.ts'
import { createHosts, type EngineName, processesOn, startRegion } from './three-hosts.ts'

export interface Comparison {
  readonly clients: number
  /** The engine's own replication in the first row, Borealis in the second. */
  readonly table: BenchTable
  readonly delay: NetworkDelay
}

/** The cluster has no readers, as in the benchmarks on one machine. */
async function start(region: HostsRegion, engine: EngineName, roundTripUs: number, log: (line: string) => void) {
  const delay = await delayNetwork(region.network, roundTripUs)
  log(`round trip between hosts: ${delay.roundTripMs.toFixed(2)} ms, by ${delay.method}`)
  log(`starting a region with ${engine}`)
  const { instances, storageNodes } = await startRegion(region, engine, 0)
  const { name, machine, port, pid, enginePid } = instances[0]!
  const writer = region.host(machine)
  const hosts = [writer, ...region.others(writer)].map((host) => host.machine)
  const processes = {
    instance: nodeProcesses(pid!),
    zones: [...new Set(storageNodes.map((node) => node.pid!))],
    relays: hosts.flatMap((host) => processesOn(host, /relay-main/)),
    control: hosts.flatMap((host) => processesOn(host, /agent-main|manager-main|--initial-cluster-state/)),
    delay: delay.pids,
  }
  const socketFolder = join(writer.home.root, 'instances', name, 'run')
  return { delay, hosts, processes, socketFolder, port, enginePid: enginePid! }
}

export async function* comparePostgres(settings: Settings, roundTripUs: number): AsyncGenerator<Comparison> {
  const { folder, buffersBytes, log } = settings
  findPgbench()
  await using region = await createHosts(Math.ceil(buffersBytes / BUFFERS_SHARE / 2 ** 20))
  const { delay, hosts, processes, socketFolder, port, enginePid } = await start(region, 'postgres', roundTripUs, log)
  log('starting standbys')
  const standbys = await withStandbys(join(folder, 'standbys'), settings, 0, hosts)
  const sides: MeasuredSide[] = [
    { ...standbys, others: { delay: delay.pids } },
    {
      name: 'volume',
      reach: { socketFolder, port, user: SUPERUSER },
      engines: [enginePid],
      others: processes,
      counters: async () => ({}),
    },
  ]
  try {
    await prepare(sides, settings)
    for (const clients of settings.clients) {
      const sums = await runPgbenchSlices(sides, settings, 'tpc-b', clients)
      const table = pgbenchTable(`TPC-B, ${clients} clients`, { name: 'tps', unit: '1/s' }, sums, settings)
      yield { clients, table, delay }
    }
  } finally {
    await standbys.stop()
  }
}

export async function* compareMysql(settings: SysbenchSettings, roundTripUs: number): AsyncGenerator<Comparison> {
  const { folder, memoryMib, log } = settings
  const script = 'oltp_write_only'
  const sysbench = await findSysbench(log)
  await using region = await createHosts(memoryMib)
  const { delay, hosts, processes, socketFolder, enginePid } = await start(region, 'mysql', roundTripUs, log)
  log('starting replicas')
  const replicas = await withReplicas(join(folder, 'replicas'), settings, hosts)
  const sides: MeasuredMysql[] = [
    { ...replicas, processes: { ...replicas.processes, delay: delay.pids } },
    {
      name: 'volume',
      target: { socket: socketFile(socketFolder), user: ADMINISTRATOR },
      processes: { MySQL: [enginePid], ...processes },
      query: (statement) => withSession(socketFolder, SESSION_MS_MAX, (query) => query(statement)),
    },
  ]
  try {
    await runBulkLoads(sides, { ...settings, rounds: 1 }, sysbench)
    for (const clients of settings.clients) {
      const results = await runSysbenchSlices(sides, settings, sysbench, { script, clients })
      yield { clients, table: sysbenchTable(`${script}, ${clients} clients`, 'transaction', results, settings), delay }
    }
  } finally {
    await replicas.stop()
  }
}
