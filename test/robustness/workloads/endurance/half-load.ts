/** Runs sysbench's writes through the proxy at half of their highest rate. Disk use, memory and latency must level off. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { copyFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { waitForBackgroundWork } from '../../../../bench/background-work.ts'
import { DATABASE, findSysbench, type Load, numberIn, runSysbench } from '../../../../bench/sysbench/program.ts'
import { median } from '../../../../bench/volume/samples.ts'
import { DEFAULT_NODE_OPTIONS } from '../../../../src/storage/context/node-options.ts'
import { pause } from '../../../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../../../support/pool/proxy-urls.ts'
import { instanceProcesses } from '../../../support/region/instance-processes.ts'
import type { RegionHome } from '../../../support/region/region-home.ts'
import { growthProblems, thirds } from '../../checks/endurance.ts'
import type { Workload } from '../../scenario.ts'
import { DISK_BYTES, type SmallDiskCluster } from '../../topologies/small-disk-cluster.ts'

export interface LoadSettings {
  readonly runMs: number
  readonly faultEveryMs: number
  readonly rows: number
}

/** A fault ends sysbench, so it runs in slices, each of which gives a sample. */
const SLICE_SECONDS = 10
/** sysbench has no timeout for a statement. */
const SLICE_OVERRUN_MS_MAX = 60_000
const CALIBRATION_SECONDS_MAX = 120
/** The backup, compaction and replication of the bulk load would halve the calibrated rate. */
const SETTLING_MS_MAX = 180_000
/** In a shorter run, the hot logs and the history are still filling in the second third. */
const JUDGED_RUN_MS_MIN = 60 * 60_000
const GROWTH_MAX = { diskMib: 0.15, memoryMib: 0.15, p99Ms: 0.5 } as const
const RATE_SHARE_MIN = 0.9
const MIB = 2 ** 20

type Figure = keyof typeof GROWTH_MAX | 'perSecond'
type Sample = Readonly<Record<Figure, number>>

/** The memory of all processes of the region, without the page cache. Shared pages count once. */
async function memoryBytes(home: RegionHome): Promise<number> {
  const { pid, instances } = await home.status()
  const pids = new Set([pid, ...home.processes(), ...instances.flatMap(instanceProcesses).map((each) => each.pid)])
  const texts = await Promise.all(
    [...pids].map((each) => readFile(`/proc/${each}/smaps_rollup`, 'latin1').catch(() => '')),
  )
  return texts
    .join('')
    .matchAll(/^Pss_(?:Anon|Shmem):\s+(\d+)/gm)
    .reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0)
}

/** sysbench's MySQL driver uses TLS only with these files. The proxy does not check the client's certificate. */
async function writeTlsFiles(home: RegionHome, directory: string): Promise<void> {
  await copyFile(join(home.root, 'authority.crt'), join(directory, 'cacert.pem'))
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=sysbench -keyout client-key.pem -out client-cert.pem'
  execFileSync('openssl', request.split(' '), { cwd: directory, stdio: 'pipe' })
}

const rateIn = (output: string): number => numberIn(output, /transactions:.*\(([\d.]+) per sec/)

export const halfLoad =
  ({ runMs, faultEveryMs, rows }: LoadSettings): Workload<SmallDiskCluster, object> =>
  async ({ home, disk, engine }, resources) => {
    const sysbench = await findSysbench(console.log)
    const stopped = new AbortController()
    const samples: Sample[] = []
    const series = (figure: Figure): number[] => samples.map((sample) => sample[figure])
    let url: URL
    let rate = 0
    let lastFaultMs: number | undefined
    /** False during faults. */
    let isSampling = false

    function run(action: string, { options, ...load }: Partial<Load>): Promise<string> {
      const allOptions = { 'rand-type': 'uniform', percentile: 99, 'mysql-ssl': 'on', ...options }
      return runSysbench(sysbench, url, action, {
        script: 'oltp_write_only',
        clients: 32,
        tables: 4,
        rows,
        directory: disk.folder,
        ...load,
        options: allOptions,
      })
    }

    async function runSlice(): Promise<void> {
      const signal = AbortSignal.any([stopped.signal, AbortSignal.timeout(SLICE_SECONDS * 1000 + SLICE_OVERRUN_MS_MAX)])
      const output = await run('run', { seconds: SLICE_SECONDS, signal, options: { rate } })
      if (!isSampling) return
      const sample = {
        diskMib: Math.round((DISK_BYTES - disk.freeBytes) / MIB),
        memoryMib: Math.round((await memoryBytes(home)) / MIB),
        p99Ms: numberIn(output, /percentile:\s+([\d.]+)/),
        perSecond: Math.round(rateIn(output)),
      }
      samples.push(sample)
      console.log(new Date().toISOString(), JSON.stringify(sample))
    }

    async function repeat(): Promise<void> {
      while (!stopped.signal.aborted)
        await runSlice().catch((error) => {
          if (!stopped.signal.aborted) console.log(new Date().toISOString(), `${error}`)
          return pause(1000)
        })
    }

    function report(): void {
      const row = (figure: Figure) => {
        const [first, second, last] = thirds(series(figure))
        return { first, second, last, highest: Math.max(...series(figure)) }
      }
      console.log(`medians by third of the run, at a target of ${rate} transactions a second:`)
      console.table({
        'disk (MiB)': row('diskMib'),
        'memory (MiB)': row('memoryMib'),
        'p99 (ms)': row('p99Ms'),
        'transactions (1/s)': row('perSecond'),
      })
    }

    return {
      async start() {
        url = new URL(await proxyUrl(home, 'demo'))
        await writeTlsFiles(home, disk.folder)
        await queryUrl(url.href, `CREATE DATABASE ${DATABASE}`)
        // The binary log is part of the volume's data, and by default grows for a day.
        if (engine === 'mysql')
          await queryUrl(url.href, "CALL mysql.rds_set_configuration('binlog retention hours', 1)")
        await run('prepare', { clients: 4 })
        await waitForBackgroundWork(SETTLING_MS_MAX)
        const seconds = Math.min(CALIBRATION_SECONDS_MAX, Math.ceil(runMs / 10_000))
        rate = Math.ceil(rateIn(await run('run', { seconds })) / 2)
        const running = repeat()
        resources.defer(async () => {
          stopped.abort()
          await running
          report()
        })
      },
      async across(inject) {
        isSampling = true
        const recoveryMs = lastFaultMs === undefined ? 0 : performance.now() - lastFaultMs
        await pause(Math.max(faultEveryMs / 2, faultEveryMs - recoveryMs))
        lastFaultMs = performance.now()
        isSampling = false
        await inject()
      },
      async finish() {
        // The restored cluster needs the rest of the disk.
        stopped.abort()
        assert.notEqual(samples.length, 0, 'sysbench has not completed a slice')
        const freeBytesMin = DISK_BYTES - Math.max(...series('diskMib')) * MIB
        assert(freeBytesMin > DEFAULT_NODE_OPTIONS.scarceBytes, 'disk use was limited only by a scarcity of space')
        if (runMs < JUDGED_RUN_MS_MIN) return console.log('NOT CHECKED: the run is too short to level off')
        const growing = Object.entries(GROWTH_MAX).flatMap(([name, max]) =>
          growthProblems(name, series(name as Figure), max),
        )
        assert.deepEqual(growing, [])
        assert(samples.length * SLICE_SECONDS * 1000 >= runMs / 2, 'most slices of sysbench have failed')
        assert(median(series('perSecond')) >= RATE_SHARE_MIN * rate, 'the cluster has not sustained the load')
      },
      history: () => samples,
    }
  }
