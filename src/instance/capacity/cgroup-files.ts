/** Reads the counters and writes the limits of an engine's cgroup, of either version (the kernel's `admin-guide/cgroup-v*`). */
import { readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Cgroup, type CgroupV1, cgroupFolders } from '../../system/sandbox/cgroup.ts'

export interface CgroupCounters {
  readonly processorUs: number
  /** The number of periods in which the group had used up its processor time. */
  readonly throttledPeriods: number
  /** All memory, and the part that the kernel can free by itself: mainly the page cache. */
  readonly memoryBytes: number
  readonly reclaimableBytes: number
  /** A counter of pages that were dropped from the page cache and read again. */
  readonly refaultedBytes: number
}

/** Null: no limit. */
export type ProcessorLimit = { readonly quotaUs: number; readonly periodUs: number } | null

export interface MemoryLimits {
  /** The size above which the page cache is reduced and allocations are slowed down; null: there is none. */
  readonly softBytes: number | null
  /** The size above which the kernel kills a process. */
  readonly hardBytes: number
}

export interface CgroupFiles {
  read(): CgroupCounters
  limitProcessors(limit: ProcessorLimit): void
  /** Does not block: a lower limit is only confirmed when the kernel has freed the memory. Calls must not overlap. */
  limitMemory(limits: MemoryLimits): Promise<void>
}

const PAGE_BYTES = 4096

const read = (folder: string, file: string): string => readFileSync(join(folder, file), 'latin1')

/** Reads a file with a name and a number in each line. Names that this kernel lacks have the value 0. */
function readTable(folder: string, file: string): (name: string) => number {
  const lines = `\n${read(folder, file)}`
  return (name) => {
    const at = lines.indexOf(`\n${name} `)
    return at < 0 ? 0 : Number.parseInt(lines.slice(at + name.length + 2), 10)
  }
}

function memoryCounters(folder: string, usageFile: string) {
  const stat = readTable(folder, 'memory.stat')
  return {
    memoryBytes: Number(read(folder, usageFile)),
    reclaimableBytes: stat('active_file') + stat('inactive_file') + stat('slab_reclaimable'),
    refaultedBytes: stat('workingset_refault_file') * PAGE_BYTES,
  }
}

const version2 = (folder: string): CgroupFiles => ({
  read() {
    const cpu = readTable(folder, 'cpu.stat')
    const processor = { processorUs: cpu('usage_usec'), throttledPeriods: cpu('nr_throttled') }
    return { ...processor, ...memoryCounters(folder, 'memory.current') }
  },
  limitProcessors: (limit) =>
    writeFileSync(join(folder, 'cpu.max'), limit === null ? 'max' : `${limit.quotaUs} ${limit.periodUs}`),
  async limitMemory({ softBytes, hardBytes }) {
    await writeFile(join(folder, 'memory.max'), `${hardBytes}`)
    await writeFile(join(folder, 'memory.high'), `${softBytes ?? 'max'}`)
  },
})

/** Version 1 cannot slow allocations down, so it has only the hard limit: the page cache can grow to that. */
const version1 = ({ cpu, cpuacct, memory }: CgroupV1): CgroupFiles => ({
  read: () => ({
    processorUs: Number(read(cpuacct, 'cpuacct.usage')) / 1000,
    throttledPeriods: readTable(cpu, 'cpu.stat')('nr_throttled'),
    ...memoryCounters(memory, 'memory.usage_in_bytes'),
  }),
  limitProcessors(limit) {
    // The kernel checks each write against the parent's limit, also the old quota in the new period.
    writeFileSync(join(cpu, 'cpu.cfs_quota_us'), '-1')
    if (limit === null) return
    writeFileSync(join(cpu, 'cpu.cfs_period_us'), `${limit.periodUs}`)
    writeFileSync(join(cpu, 'cpu.cfs_quota_us'), `${limit.quotaUs}`)
  },
  limitMemory: ({ hardBytes }) => writeFile(join(memory, 'memory.limit_in_bytes'), `${hardBytes}`),
})

export const cgroupFiles = (cgroup: Cgroup): CgroupFiles =>
  typeof cgroup === 'string' ? version2(cgroup) : version1(cgroup)

/** A process starts outside of its cgroup if it may not enter it. */
export const isInCgroup = (cgroup: Cgroup, pid: number): boolean =>
  cgroupFolders(cgroup).every((folder) => read(folder, 'cgroup.procs').split('\n').includes(`${pid}`))
