/** Processor time, memory and processes of an idle region with one instance, with one, three and six copies */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { childrenOf, statusOf } from '../src/system/process/processes.ts'
import { whyNoMount } from '../test/support/filesystem/fuse-mounts.ts'
import { RegionHome } from '../test/support/region/region-home.ts'
import { someOf, whole } from './options.ts'
import type { Bench, BenchRow } from './table.ts'

/** Parts of a region besides its own process, and what is in the arguments of their processes. */
const PARTS: Readonly<Record<string, string>> = {
  agent: 'agent-main.',
  storage: 'zone-process-main.',
  supervisor: 'instance-main.',
  'file server': 'server-main.',
  gateway: 'gateway-main.',
}
const COPIES = ['1', '3', '6'] as const
/** The engine of a new region writes a checkpoint from the second minute on. */
const SETTLE_SECONDS = 100
const TICKS_A_SECOND = 100

/** Nanoseconds of processor time that the threads of a process have used. */
const usedNs = (pid: number): number =>
  readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]))
    .reduce((sum, ns) => sum + ns, 0)

/** Milliseconds of processor time of an engine, with sessions that have ended. */
const engineMs = (postmaster: number): number =>
  [postmaster, ...childrenOf(postmaster)]
    .flatMap((pid) => statusOf(pid)?.slice(11, pid === postmaster ? 15 : 13) ?? [])
    .reduce((sum, ticks) => sum + (Number(ticks) * 1000) / TICKS_A_SECOND, 0)

/** Proportional set size. */
const memoryMib = (pid: number): number =>
  Number(/^Pss:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1024

async function measure(copies: string, seconds: number, log: (line: string) => void): Promise<BenchRow> {
  await using home = await RegionHome.make(['--copies', copies])
  await home.up()
  log(`copies: ${copies}`)
  await pause(SETTLE_SECONDS * 1000)
  const engine = (await home.writer()).enginePid
  if (engine === null) throw new Error('the engine does not run')
  const { pid } = await home.status()
  const others = Object.entries(PARTS).map(([name, program]) => ({ name, pids: home.processes(program) }))
  const parts = [{ name: 'region', pids: [pid] }, ...others]
  const pids = parts.flatMap((part) => part.pids)
  const sample = () => ({
    startedMs: performance.now(),
    usedMs: parts.map((part) => part.pids.reduce((sum, pid) => sum + usedNs(pid) / 1e6, 0)),
    engineMs: engineMs(engine),
  })
  const before = sample()
  await pause(seconds * 1000)
  const after = sample()
  const percent = (ms: number): number => (100 * ms) / (after.startedMs - before.startedMs)
  const shares = after.usedMs.map((ms, i) => percent(ms - (before.usedMs[i] ?? 0)))
  const all = shares.reduce((sum, each) => sum + each, 0)
  const memory = pids.reduce((sum, pid) => sum + memoryMib(pid), 0)
  return {
    name: `copies: ${copies}`,
    values: [all, ...shares, percent(after.engineMs - before.engineMs), Math.round(memory), pids.length],
  }
}

export const run: Bench = async ({ args, log }) => {
  const why = whyNoMount()
  if (why !== undefined) throw new Error(why)
  const { values } = parseArgs({
    args: [...args],
    options: { copies: { type: 'string' }, seconds: { type: 'string' } },
  })
  const seconds = whole('seconds', values.seconds, 60)
  const rows: BenchRow[] = []
  const copies = someOf('copies', values.copies, COPIES)
  for (const each of copies) rows.push(await measure(each, seconds, log))
  return [
    {
      title: 'an idle region with one instance',
      compared: 'numbers of copies, one region after the other',
      settings: { PostgreSQL: 17, seconds },
      columns: [
        { name: 'all but the engine', unit: '% of a core' },
        ...['region', ...Object.keys(PARTS)].map((name) => ({ name, unit: '%' })),
        { name: 'engine', unit: '%' },
        { name: 'memory without the engine', unit: 'MiB' },
        { name: 'processes', unit: 'n' },
      ],
      ratio: { column: 'all but the engine', baseline: `copies: ${copies[0]}`, better: 'lower' },
      rows,
    },
  ]
}
