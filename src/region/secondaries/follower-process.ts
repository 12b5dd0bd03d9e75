/** Starts the follower of a secondary (`follower-main.ts`), which ends with this process. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { type Home, logFile } from '../../host/home/home.ts'
import { openLog } from '../../ipc/child.ts'
import type { FollowerReport, StartFollower } from '../../jobs/secondaries/follower.ts'
import type { Barrier } from '../../system/barrier.ts'
import { messageOf } from '../../system/user-error.ts'

const PROGRAM = join(import.meta.dirname, 'follower-main.ts')

/** @param barrier waits until the decisions that lead to a start are durable */
export const followerStarter =
  (home: Home, barrier: Barrier | undefined): StartFollower =>
  async (request, onReport) => {
    await barrier?.()
    const path = logFile(home, 'follower')
    const log = openLog(path)
    const child = spawn(process.execPath, [PROGRAM], { stdio: ['pipe', 'pipe', log] }) as ChildProcessByStdio<
      Writable,
      Readable,
      null
    >
    closeSync(log)
    // Its exit status says more.
    child.stdin.on('error', () => {})
    // The request may contain a recovery key, so it is not an argument.
    child.stdin.write(`${JSON.stringify({ ...request, home: home.root })}\n`)
    let isExpected = false
    createInterface({ input: child.stdout }).on('line', (line) => {
      // A process that is killed may leave a part of a line.
      if (isExpected || !line.endsWith(';')) return
      const report = JSON.parse(line.slice(0, -1)) as FollowerReport
      isExpected = report.is === 'failed' || report.is === 'needs-copy'
      onReport(report)
    })
    const fail = (message: string): void => (isExpected ? undefined : onReport({ is: 'failed', message }))
    const ended = once(child, 'close').then(
      ([status, signal]) => fail(`its follower has ended (${signal ?? `status ${status}`}): see ${path}`),
      (error: unknown) => fail(`its follower cannot be started: ${messageOf(error)}`),
    )
    const kill = (): void => {
      isExpected = true
      child.kill('SIGKILL')
    }
    return { ended, kill }
  }
