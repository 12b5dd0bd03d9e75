/** The resources that a side has used so far. */
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import type { RegionHome } from '../../test/support/region/region-home.ts'
import type { Counters } from '../pgbench/side.ts'
import { processorTime } from '../volume/processor-time.ts'
import type { Side } from './sides.ts'

const SECTOR_BYTES = 512
const SECTORS_WRITTEN_FIELD = 6

export const machineCpuUs = (): number =>
  cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) * 1000

/** Virtual devices, such as those of LVM, would count each write again. */
const diskBytes = (): number =>
  readdirSync('/sys/block')
    .filter((name) => readdirSync(`/sys/block/${name}`).includes('device'))
    .map((name) => readFileSync(`/sys/block/${name}/stat`, 'latin1').trim().split(/\s+/))
    .reduce((sum, fields) => sum + Number(fields[SECTORS_WRITTEN_FIELD]) * SECTOR_BYTES, 0)

const directoryBytes = (path: string): number =>
  readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce(
      (sum, { parentPath, name }) => sum + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    )

async function regionCounters(home: RegionHome): Promise<Counters> {
  const { clusters, storageNodes } = await home.status()
  const { serverPid } = await home.writer()
  const cpuUs = (pids: readonly (number | null)[]) =>
    processorTime([...new Set(pids)].filter((pid) => pid !== null)).runUs
  return {
    serverUs: cpuUs([serverPid]),
    zonesUs: cpuUs(storageNodes.map(({ pid }) => pid)),
    sentBytes: clusters[0]?.volume.vdl ?? Number.NaN,
    historyBytes: clusters[0]?.volume.ownBytes ?? Number.NaN,
  }
}

export const readCounters = async ({ server, home, store }: Side): Promise<Counters> => ({
  cpuUs: machineCpuUs(),
  diskBytes: diskBytes(),
  walBytes: (await server.positions()).end,
  ...(home && (await regionCounters(home))),
  ...(store !== undefined && { uploadedBytes: directoryBytes(store) }),
})
