/** Starts the follower of a secondary (`follower-main.ts`), which ends with this process. */
import { join } from 'node:path'
import { type Home, logFile } from '../../host/home/home.ts'
import { describeExit, startChild } from '../../ipc/child.ts'
import type { FollowerReport, StartFollower } from '../../jobs/secondaries/follower.ts'
import type { Barrier } from '../../system/barrier.ts'

const PROGRAM = join(import.meta.dirname, 'follower-main.ts')

/** @param barrier waits until the decisions that lead to a start are durable */
export const followerStarter =
  (home: Home, barrier: Barrier | undefined): StartFollower =>
  async (request, onReport) => {
    await barrier?.()
    const log = logFile(home, 'follower')
    let isExpected = false
    const onMessage = (report: FollowerReport): void => {
      if (isExpected) return
      isExpected = report.is === 'failed' || report.is === 'needs-copy'
      onReport(report)
    }
    const child = startChild({ args: [PROGRAM], log, onMessage })
    child.send({ ...request, home: home.root })
    const ended = child.exited.then((exit) =>
      onMessage({ is: 'failed', message: `its follower ${describeExit(exit, log)}` }),
    )
    const kill = (): void => {
      isExpected = true
      child.kill()
    }
    return { ended, kill }
  }
