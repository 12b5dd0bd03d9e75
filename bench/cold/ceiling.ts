/** The most updates that a file server could serve on any machine: its busiest thread's CPU time for one, while it is the bottleneck. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { waitForBackgroundWork } from '../background-work.ts'
import type { BenchTable } from '../table.ts'
import { processorTime } from '../volume/processor-time.ts'
import { median } from '../volume/samples.ts'
import { type ColdEngine, mean, type Side } from './engine.ts'
import { type ColdSettings, SCALE_MIB } from './settings.ts'

const CLIENTS = 32
const SECONDS = 6
/** Long enough for each page to be written once, if the machine is fast. */
const WARM_UP_SECONDS = 15
const RUNNING_MS = 2
const STOPPED_MS = 8

/** The CPU time of each thread by its id. The main thread has that of the process. */
function threadsUs(pid: number): Map<number, number> {
  const usOf = (id: string) => Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8').split(' ')[0]) / 1000
  return new Map(readdirSync(`/proc/${pid}/task`).map((id) => [Number(id), usOf(id)]))
}

/** Lets a process run for a fifth of the time, so that its requests queue up. */
async function throttle(pid: number, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    process.kill(pid, 'SIGSTOP')
    await pause(STOPPED_MS)
    process.kill(pid, 'SIGCONT')
    await pause(RUNNING_MS)
  }
}

async function measure(engine: ColdEngine, side: Side, pid: number): Promise<number[]> {
  const end = new AbortController()
  const throttled = throttle(pid, end.signal)
  const [startMs, before, allUs] = [performance.now(), threadsUs(pid), processorTime([pid]).runUs]
  const rate = mean(await engine.load(side, 'update', CLIENTS, SECONDS).finally(() => end.abort()))
  await throttled
  const updates = (rate * (performance.now() - startMs)) / 1000
  const each = new Map([...threadsUs(pid)].map(([id, us]) => [id, (us - (before.get(id) ?? 0)) / updates]))
  const main = each.get(pid)!
  each.delete(pid)
  const other = Math.max(...each.values())
  return [rate, (processorTime([pid]).runUs - allUs) / updates, main, other, 1e6 / Math.max(main, other)]
}

export async function ceilingTable(engine: ColdEngine, settings: ColdSettings): Promise<BenchTable> {
  const { scale, rounds, log } = settings
  const memoryMib = 256 + 2 * SCALE_MIB * scale
  const samples: number[][] = []
  await engine.withSides(join(settings.folder, 'ceiling'), ['volume'], memoryMib, async ([side]) => {
    await engine.fill(side!)
    await engine.prewarm(side!)
    await waitForBackgroundWork()
    await engine.load(side!, 'update', CLIENTS, WARM_UP_SECONDS)
    while (samples.length < rounds) {
      samples.push(await measure(engine, side!, side!.volume!.serverPid))
      log(`throttled: ${samples.at(-1)?.map(Math.round).join(' ')}`)
    }
  })
  const columns = [
    { name: 'throttled updates', unit: '1/s' },
    { name: 'all threads', unit: 'us' },
    { name: 'main thread', unit: 'us' },
    { name: 'busiest other thread', unit: 'us' },
    { name: 'ceiling', unit: '1/s' },
  ]
  return {
    title: "the file server's CPU time for an update",
    compared: 'its main thread with all of its threads',
    settings: { engine: settings.engine, scale, clients: CLIENTS, rounds, memory: `${memoryMib} MiB` },
    columns,
    ratio: { column: 'main thread', divisor: 'all threads', better: 'lower' },
    rows: [{ name: 'volume', values: columns.map((_, i) => median(samples.map((each) => each[i]!))) }],
  }
}
