/**
 * Cgroups of version 1 for serverless instances, on machines that have no controllers in version 2. An engine's groups are
 * directly below those of this process, so that all limits of this process still apply to it.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, join } from 'node:path'
import { type CgroupV1, cgroupAncestry, cgroupField, cgroupFolders } from '../../system/sandbox/cgroup.ts'

/** The weight of one process. */
const PROCESS_SHARES = 1024

const groupName = (folder: string): string => `borealis${folder.replaceAll('/', ':')}`

/** Finds the groups of a process. @see cgroupAncestry @returns undefined unless all three controllers are mounted as version 1 */
export function findGroupsV1(memberships: string, mounts: string): CgroupV1 | undefined {
  const [cpu, cpuacct, memory] = ['cpu', 'cpuacct', 'memory'].map(
    (each) => cgroupAncestry(memberships, mounts, each)[0],
  )
  return cpu && cpuacct && memory ? { cpu, cpuacct, memory } : undefined
}

function removeFolders(folders: readonly string[]): void {
  for (const folder of folders) {
    try {
      rmdirSync(folder)
    } catch {
      // It does not exist; or processes are still in it, and the next start uses it again.
    }
  }
}

/**
 * @param folder of an instance that does not run
 * @returns undefined if the machine has no cgroups of version 1
 * @throws Error if this process may not create them
 */
export function createGroupV1(folder: string): CgroupV1 | undefined {
  const own = findGroupsV1(readFileSync('/proc/self/cgroup', 'utf8'), readFileSync('/proc/self/mountinfo', 'utf8'))
  if (own === undefined) return undefined
  const name = groupName(folder)
  const group = { cpu: join(own.cpu, name), cpuacct: join(own.cpuacct, name), memory: join(own.memory, name) }
  try {
    for (const each of cgroupFolders(group)) mkdirSync(each, { recursive: true })
    // On a busy machine, all sessions together would otherwise get as much time as one of the processes beside them.
    writeFileSync(join(group.cpu, 'cpu.shares'), `${PROCESS_SHARES * availableParallelism()}`)
    return group
  } catch (cause) {
    removeFolders(cgroupFolders(group))
    throw new Error(`this user cannot create cgroups (version 1): ${(cause as NodeJS.ErrnoException).code}`, { cause })
  }
}

/** Finds an instance's groups by its settings: the process that created them may have been in other groups than this one. */
export function groupFoldersV1(folder: string): readonly string[] {
  try {
    const cgroup = cgroupField(JSON.parse(readFileSync(join(folder, 'settings.json'), 'utf8')).cgroup, 'cgroup')
    return cgroupFolders(cgroup).filter((each) => basename(each) === groupName(folder) && existsSync(each))
  } catch {
    // The instance has no settings, or no group.
    return []
  }
}

/** @param folder of an instance that has ended */
export const removeGroupV1 = (folder: string): void => removeFolders(groupFoldersV1(folder))
