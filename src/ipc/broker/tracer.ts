/**
 * Keeps a signal from failing a connect(2) that has not begun. After EINTR, POSIX lets a program assume that the connection
 * proceeds, so Python reports success for a socket that was never connected. Handlers with `SA_RESTART` are not affected.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { restartsSuspendedCalls } from '../../system/sandbox/seccomp.ts'

const PROGRAM = join(import.meta.dirname, 'tracer-main.ts')

/** Traces a process and its future descendants, unless the kernel restarts their calls. @returns whether either does */
export async function restartInterruptedConnects(pid: number): Promise<boolean> {
  if (restartsSuspendedCalls()) return true
  // On arm64, the kernel has decided about the restart before a tracer sees the signal.
  if (process.arch !== 'x64') return false
  const { NODE_COMPILE_CACHE, LD_LIBRARY_PATH } = process.env
  // In this process, libuv would take a stop of the child for its exit.
  const tracer = spawn(process.execPath, [PROGRAM, `${pid}`], {
    cwd: '/',
    detached: true,
    env: { NODE_COMPILE_CACHE, LD_LIBRARY_PATH },
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  return new Promise((resolve) => {
    for (const event of ['error', 'exit']) tracer.once(event, () => resolve(false))
    tracer.stdout.once('data', () => resolve(true))
  })
}
