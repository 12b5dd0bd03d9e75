/** The machine's setting for large pages of shared memory, and its effect on a process. */
import { accessSync, constants, readFileSync } from 'node:fs'

export const LARGE_PAGES_SETTING = '/sys/kernel/mm/transparent_hugepage/shmem_enabled'

/** In a container, the setting belongs to the host and may not be changed. */
export function whyNoLargePages(): string | false {
  try {
    accessSync(LARGE_PAGES_SETTING, constants.W_OK)
    return false
  } catch {
    return 'the setting cannot be changed'
  }
}

const kibOf = (pid: number | null, file: string, name: string): number =>
  Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1])

/** The shared memory of a process that is in large pages. */
export const largePagesKib = (pid: number | null): number => kibOf(pid, 'smaps_rollup', 'ShmemPmdMapped')

export const smallPagesKib = (pid: number): number => kibOf(pid, 'status', 'RssShmem') - largePagesKib(pid)
