/** Suspends a process and its children. */
import { setTimeout as pause } from 'node:timers/promises'
import { childrenOf, isAlive, signal, statusOf } from './processes.ts'

const POLL_MS = 1

/** A process stops when it returns from the kernel, so its reads and writes of files are complete then. */
async function suspend(pids: readonly number[]): Promise<void> {
  for (const pid of pids) signal(pid, 'SIGSTOP')
  for (const pid of pids) while (isAlive(pid) && statusOf(pid)?.[0]?.toUpperCase() !== 'T') await pause(POLL_MS)
}

/** Runs `work` while only the parent is suspended. */
export async function whileParentSuspended<T>(parent: number, work: () => Promise<T>): Promise<T> {
  await suspend([parent])
  try {
    return await work()
  } finally {
    signal(parent, 'SIGCONT')
  }
}

/** Runs `work` while all are suspended. The parent comes first, so that it starts and reaps no children. */
export async function whileSuspended<T>(parent: number, work: () => Promise<T>): Promise<T> {
  await suspend([parent])
  const children = childrenOf(parent)
  try {
    await suspend(children)
    return await work()
  } finally {
    for (const pid of [...children, parent]) signal(pid, 'SIGCONT')
  }
}
