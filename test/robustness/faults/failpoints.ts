/** Faults that strike at exact moments of a job, while the region's process waits there. A failpoint that is not reached is an error. */
import assert from 'node:assert/strict'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { isAlive, titleOf } from '../../../src/system/process/processes.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { engineProcesses, instanceProcesses, signalAll } from '../../support/region/instance-processes.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import type { Fault } from '../scenario.ts'
import type { OneHost } from '../topologies/one-host.ts'

interface StoppedRegion {
  readonly home: RegionHome
  readonly pid: number
  /** The writers as of the region's latest response. */
  readonly writers: readonly InstanceStatus[]
  resume(): void
}

/** Returns false if it has found no victim. */
type Strike = (region: StoppedRegion) => unknown

const POLL_MS = 50

export const atFailpoints = (name: string, failpoints: readonly string[], strike: Strike): Fault<OneHost, object> => ({
  name,
  async inject({ home, failpoints: directory }) {
    let writers: readonly InstanceStatus[] = []
    let isArmed = true
    const watchWriters = async (): Promise<void> => {
      for (; isArmed; await pause(4 * POLL_MS))
        writers =
          (await home.status().catch(() => undefined))?.instances.filter(({ role }) => role === 'writer') ?? writers
    }
    const strikeAtEach = async (): Promise<void> => {
      const strikes: unknown[] = []
      for (; ; await pause(POLL_MS)) {
        const stopped = readdirSync(directory).find((file) => file.startsWith('stopped-'))
        if (stopped === undefined && !isArmed) break
        if (stopped === undefined) continue
        // A region that restarts can reach the next failpoint before this strike has ended.
        const resumed = Promise.withResolvers<void>()
        const resume = () => resumed.resolve(rmSync(join(directory, stopped)))
        strikes.push(strike({ home, pid: Number(stopped.split('-')[1]), writers, resume }))
        await Promise.race([resumed.promise, strikes.at(-1)])
      }
      const hits = await Promise.all(strikes)
      assert.ok(hits.length === 0 || hits.some((hit) => hit !== false), 'no strike has found a victim')
    }
    for (const failpoint of failpoints) writeFileSync(join(directory, failpoint), '')
    const ended = Promise.all([watchWriters(), strikeAtEach()])
    return {
      async heal() {
        isArmed = false
        await ended
        assert.deepEqual(readdirSync(directory), [], 'failpoints that were not reached')
      },
    }
  },
})

export const killRegion: Strike = async ({ home, pid, resume }) => {
  process.kill(pid, 'SIGKILL')
  await until('the region has exited', () => !isAlive(pid))
  resume()
  // The next strike can interrupt this start. If it fails for good, the workloads time out.
  await home.up().catch((error: Error) => console.log(error.message.trim().split('\n').at(-1)))
}

/** Kills all processes of the writer whose cluster has a matching name. */
export const killWriter =
  (cluster: RegExp): Strike =>
  ({ writers, resume }) => {
    const victims = writers.filter((writer) => cluster.test(writer.cluster)).flatMap(instanceProcesses)
    signalAll(victims, 'SIGKILL')
    resume()
    // A writer may still be down from the previous failpoint.
    return victims.length > 0
  }

/** Clients commit for the first of these times before the region continues. It must then wait out the second. */
const LAG_MS = [1000, 5000] as const

/** Suspends PostgreSQL's apply workers. */
export const delayReplication: Strike = async ({ writers, resume }) => {
  const workers = writers
    .flatMap(({ enginePid }) => engineProcesses(enginePid))
    .filter(({ pid }) => /logical replication (?:apply )?worker/.test(titleOf(pid)))
  assert.notEqual(workers.length, 0)
  signalAll(workers, 'SIGSTOP')
  await pause(LAG_MS[0])
  resume()
  await pause(LAG_MS[1])
  signalAll(workers, 'SIGCONT')
}
