// e2e: if-time
/** Checks that the memory and the descriptors of nodes stay limited under load, with changing writers. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { after, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { Ledger, LedgerWriter } from '../../support/storage/ledger.ts'
import { checkLedger } from '../../support/storage/ledger-check.ts'
import { LEDGER_GEOMETRY } from '../../support/storage/ledger-image.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

/** BOREALIS_ENDURANCE_MS=60000 runs the test for a minute. */
const LOAD_MS = Number(process.env.BOREALIS_ENDURANCE_MS ?? 10_000)
const SAMPLE_MS = 250
/** For a process with two nodes with small settings: two V8 threads, log buffers, memory tables and caches. */
const RSS_BYTES_MAX = 512 << 20
/** The permitted growth of the peak from the first to the second half. V8 frees memory late. */
const GROWTH_BYTES_MAX = 64 << 20

const rssOf = (pid: number): number =>
  1024 * Number(/^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
const descriptorsOf = (pid: number): number => readdirSync(`/proc/${pid}/fd`).length

describe('nodes under long load', () => {
  let fleet: ProcessFleet
  after(() => fleet?.stop())

  it('use no more memory and descriptors over time', async () => {
    const random = new Random(printedSeed('endurance'))
    fleet = await ProcessFleet.start('zones')
    const client = fleet.client()
    const volume = await client.volumes.create(LEDGER_GEOMETRY)
    const ledger = new Ledger(random.u32())
    const newWriter = () => new LedgerWriter(ledger, fleet.registryPath, volume, { clients: 16, pauseMs: 0 })
    let writer = newWriter()
    await writer.opened()
    await writer.progress(200)
    const pids = fleet.processes.map(({ pid }) => pid)
    const peaks = pids.map(() => [0, 0] as [number, number])
    /** Measured with one writer, when all layers are open. */
    let descriptors: readonly number[] = []
    const start = performance.now()
    for (let now = start; now - start < LOAD_MS; now = performance.now()) {
      const half = now - start < LOAD_MS / 2 ? 0 : 1
      if (half === 1 && descriptors.length === 0) descriptors = pids.map(descriptorsOf)
      for (const [i, pid] of pids.entries()) {
        const peak = peaks[i] as [number, number]
        peak[half] = Math.max(peak[half], rssOf(pid))
      }
      // Some writers are killed. Their connections must be closed in any case.
      if (random.chance(SAMPLE_MS / 2000)) {
        await (random.chance(0.5) ? writer.kill() : writer.stop())
        await client.volumes.collect(
          volume,
          (ledger.acknowledged.at(-1) as { lsn: Parameters<typeof client.volumes.collect>[1] }).lsn,
        )
        writer = newWriter()
        await writer.opened()
      }
      await pause(SAMPLE_MS)
    }
    await writer.progress(100)
    const last = ledger.highest
    await writer.stop()
    const text = pids.map((pid, i) => ({
      pid,
      rss: peaks[i]?.map((bytes) => bytes >> 20),
      fds: [descriptors[i], descriptorsOf(pid)],
    }))
    console.log(JSON.stringify({ acknowledged: last, hosts: text.map(({ rss, fds }) => ({ rss, fds })) }))
    for (const [i, pid] of pids.entries()) {
      const [first, second] = peaks[i] as [number, number]
      assert(second < RSS_BYTES_MAX, `a process uses ${second >> 20} MiB`)
      assert(second - first < GROWTH_BYTES_MAX, `a process grew from ${first >> 20} to ${second >> 20} MiB`)
      // Nodes open and close hundreds of layers, so the number varies. Connections of ended writers must be closed.
      await until(
        `a process has no more than ${descriptors[i]} descriptors`,
        () => descriptorsOf(pid) <= (descriptors[i] as number) + 16,
      )
    }
    await checkLedger(client, volume, ledger, random, last)
    fleet.checkThatNoneStopped()
  })
})
