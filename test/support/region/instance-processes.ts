/** Finds the processes of an instance, so that tests can kill or stop them. */
import { readdirSync, readFileSync } from 'node:fs'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { identify, isAlive, type ProcessIdentity } from '../../../src/system/process/process-identity.ts'

/** All running processes. */
export const identities = (pids: readonly (number | null)[]): ProcessIdentity[] =>
  pids.flatMap((pid) => (pid === null ? [] : (identify(pid) ?? [])))

function childrenOf(pid: number): number[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return []
    try {
      const stat = readFileSync(`/proc/${name}/stat`, 'latin1')
      const parent = Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[1])
      return parent === pid ? [Number(name)] : []
    } catch {
      // The process has ended.
      return []
    }
  })
}

/** The postmaster of an engine, with its sessions and workers. */
export const engineProcesses = (enginePid: number | null): ProcessIdentity[] =>
  enginePid === null ? [] : identities([enginePid, ...childrenOf(enginePid)])

/** Supervisor, file server, and engine. */
export const instanceProcesses = ({ pid, serverPid, enginePid }: InstanceStatus): ProcessIdentity[] => [
  ...identities([pid, serverPid]),
  ...engineProcesses(enginePid),
]

/** Sends no signal to a process that has ended, even if its id is in use again. */
export function signalAll(processes: readonly ProcessIdentity[], name: NodeJS.Signals): void {
  for (const each of processes) {
    try {
      if (isAlive(each)) process.kill(each.pid, name)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }
}
