/** Identifies processes by id and start time, because ids are reused. */
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { signal, statusOf } from './processes.ts'

export interface ProcessIdentity {
  readonly pid: number
  /** Start time in ticks since the machine booted (proc(5), field 22 of `stat`), with the boot id. */
  readonly started: string
}

/** Changes with each boot of the machine. */
export const BOOT_ID = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()

/** @returns undefined when the process has ended */
export function identify(pid: number): ProcessIdentity | undefined {
  const fields = statusOf(pid)
  if (fields === undefined) return undefined
  const [state] = fields
  return state === 'Z' || state === 'X' ? undefined : { pid, started: `${fields[19]}@${BOOT_ID}` }
}

export const isAlive = ({ pid, started }: ProcessIdentity): boolean => identify(pid)?.started === started

const POLL_MS = 5

async function waitUntilEnded(processes: readonly ProcessIdentity[], msMax: number): Promise<boolean> {
  for (const end = performance.now() + msMax; ; await pause(POLL_MS)) {
    if (!processes.some(isAlive)) return true
    if (performance.now() > end) return false
  }
}

/** Ends the processes that still run: with SIGTERM, and after `msMax` with SIGKILL. @returns how many there were */
export async function endAll(processes: readonly ProcessIdentity[], msMax: number): Promise<number> {
  const left = processes.filter(isAlive)
  for (const each of left) signal(each.pid, 'SIGTERM')
  if (await waitUntilEnded(left, msMax)) return left.length
  for (const each of left.filter(isAlive)) signal(each.pid, 'SIGKILL')
  await waitUntilEnded(left, msMax)
  return left.length
}
