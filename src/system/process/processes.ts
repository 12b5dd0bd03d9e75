/** Finds and signals processes through `/proc`, which is read synchronously because it is memory. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

const processIds = (): number[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)

/** Reads from `/proc` or `/sys`. @returns undefined when the entry is gone, or belongs to another user */
export function readOrUndefined<T>(question: () => T): T | undefined {
  try {
    return question()
  } catch {
    return undefined
  }
}

const workingFolderOf = (pid: number): string | undefined => readOrUndefined(() => readlinkSync(`/proc/${pid}/cwd`))

/** Processes with this working directory. An engine's processes work in its data directory, whatever their parent is. */
export const processesIn = (folder: string): number[] => processIds().filter((pid) => workingFolderOf(pid) === folder)

/**
 * Processes whose working directory is in a folder. The folder itself is not accessed, as it may be a dead mount. It must
 * still be mounted: after an unmount, the kernel shows the working directories of remaining processes with other paths.
 */
export const processesBelow = (folder: string): number[] =>
  processIds().filter((pid) => `${workingFolderOf(pid)}/`.startsWith(`${folder}/`) && isAlive(pid))

/** The fields of `/proc/PID/stat` from the third on. They follow the name, which may contain any text and ends with the last `)`. */
export const statusOf = (pid: number): string[] | undefined =>
  readOrUndefined(() =>
    readFileSync(`/proc/${pid}/stat`, 'latin1')
      .replace(/^.*\) /s, '')
      .split(' '),
  )

const parentOf = (pid: number): number => Number(statusOf(pid)?.[1])

/** Children of a process with one thread. If the kernel provides no list of them, all processes are checked. */
export const childrenOf = (parent: number): number[] =>
  readOrUndefined(() =>
    readFileSync(`/proc/${parent}/task/${parent}/children`, 'latin1').split(' ').filter(Boolean).map(Number),
  ) ?? processIds().filter((pid) => parentOf(pid) === parent)

/** The command line, as `ps` shows it; empty when the process has ended. */
export const titleOf = (pid: number): string =>
  readOrUndefined(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')) ?? ''

/** A zombie counts as ended. */
export const isAlive = (pid: number): boolean => {
  const state = statusOf(pid)?.[0]
  return state !== undefined && state !== 'Z' && state !== 'X'
}

/** @returns whether there was such a process */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, name)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
    throw error
  }
}

/**
 * Kills an engine's processes, and its main process last. A session that notices that the main process has died sends an error to
 * its client, and drivers that handle a broken connection as a failover do not do so after an error message.
 */
export function killAll(pids: readonly number[]): void {
  const all = new Set(pids)
  const first = pids.filter((pid) => !all.has(parentOf(pid)))
  // A stopped process cannot start others.
  for (const pid of first) signal(pid, 'SIGSTOP')
  for (const pid of all.difference(new Set(first))) signal(pid, 'SIGKILL')
  for (const pid of first) signal(pid, 'SIGKILL')
}
