/** Child processes of tests and benchmarks: they are killed when the test ends, however it ends. */
import type { ChildProcess } from 'node:child_process'

const running = new Set<ChildProcess>()
const lastActions = new Set<() => void>()
let watching = false

function watch(): void {
  if (watching) return
  watching = true
  process.on('exit', () => {
    for (const child of running) child.kill('SIGKILL')
    // In reverse order: a file system has to be unmounted before its folder is removed.
    for (const action of [...lastActions].reverse()) attempt(action)
  })
  // When a signal ends a process, 'exit' is only emitted if the signal has a handler.
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => process.exit(1))
}

function attempt(action: () => void): void {
  try {
    action()
  } catch (error) {
    console.error(error)
  }
}

/** Kills `child` when this process ends before it does. */
export function endWithUs(child: ChildProcess): ChildProcess {
  watch()
  running.add(child)
  child.once('exit', () => running.delete(child))
  return child
}

/** Runs `action` when this process ends. @returns cancels the action */
export function whenWeEnd(action: () => void): () => void {
  watch()
  lastActions.add(action)
  return () => lastActions.delete(action)
}
