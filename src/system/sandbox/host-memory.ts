/**
 * The memory of this host, within the limit of a container or a systemd unit. `process.constrainedMemory()` reads only the
 * process's own cgroup, but the limit is often on one above it: Borealis itself moves its processes into a subgroup.
 */
import { readFileSync } from 'node:fs'
import { freemem, totalmem } from 'node:os'
import { join } from 'node:path'
import { cgroupAncestry } from './cgroup.ts'

export interface HostMemory {
  readonly memoryBytes: number
  /** Memory that is free, or that the kernel can reclaim. */
  readonly availableBytes: number
}

const V1 = {
  limits: ['memory.limit_in_bytes'],
  usage: 'memory.usage_in_bytes',
  cache: /^total_(?:in)?active_file (\d+)$/gm,
}
const V2 = { limits: ['memory.max', 'memory.high'], usage: 'memory.current', cache: /^(?:in)?active_file (\d+)$/gm }

/** Groups without the memory controller lack its files. */
function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

export function measureMemory(read = readIfPresent): HostMemory {
  const texts = [read('/proc/self/cgroup'), read('/proc/self/mountinfo')] as const
  const groupsV1 = cgroupAncestry(...texts, 'memory')
  const [groups, files] = groupsV1.length > 0 ? [groupsV1, V1] : [cgroupAncestry(...texts), V2]
  let [memoryBytes, availableBytes] = [totalmem(), freemem()]
  for (const group of groups) {
    const limit = Math.min(...files.limits.map((name) => Number(read(join(group, name))) || Number.POSITIVE_INFINITY))
    if (limit >= totalmem()) continue
    const cached = read(join(group, 'memory.stat')).matchAll(files.cache)
    const used = cached.reduce((rest, [, bytes]) => rest - Number(bytes), Number(read(join(group, files.usage))))
    memoryBytes = Math.min(memoryBytes, limit)
    availableBytes = Math.min(availableBytes, Math.max(0, limit - used))
  }
  return { memoryBytes, availableBytes }
}

let knownBytes: number | undefined

/** Returns `memoryBytes` as it was at the first call. */
export function hostMemoryBytes(): number {
  knownBytes ??= measureMemory().memoryBytes
  return knownBytes
}
