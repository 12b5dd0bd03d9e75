/** A thread that runs seeds. It takes the next seed from a shared counter until none is left. */

import { parentPort, workerData } from 'node:worker_threads'
import type { RunResult, RunSeed } from './scenario.ts'
import { failureOf, type SeedMessage, type WorkerTask } from './seed-runner.ts'

const { scenario, from, seeds, copies, counter } = workerData as WorkerTask
const { runSeed } = (await import(scenario)) as { runSeed: RunSeed }
const next = new Int32Array(counter)

const send = (message: SeedMessage): void => parentPort?.postMessage(message)

/** Most errors are expected refusals, so stacks are only recorded in a second run of a seed that has failed. */
async function run(seed: number): Promise<RunResult> {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    return await runSeed(seed, { copies, isHashed: false })
  } catch (error) {
    Error.stackTraceLimit = stackTraceLimit
    await runSeed(seed, { copies })
    // The seed has failed, even if the second run does not.
    throw error
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

for (let i = Atomics.add(next, 0, 1); i < seeds; i = Atomics.add(next, 0, 1)) {
  send({ kind: 'began', seed: from + i })
  try {
    send({ kind: 'passed', result: await run(from + i) })
  } catch (error) {
    send({ kind: 'failed', failure: failureOf(from + i, error) })
  }
}
