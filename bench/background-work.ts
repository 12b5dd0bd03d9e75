/** Keeps the work that one side leaves behind, such as merges of layers or the replay of standbys, out of the next side's time. */
import { cpus } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'

/** Storage nodes begin to merge within this time after a bulk load. */
const DELAY_MS = 6000
const STEP_MS = 500
/** The machine may have other work. */
const STEPS_MAX = 40
/** The machine counts as idle below this share of one processor. */
const IDLE_SHARE_MAX = 0.2

const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0)

export async function waitForBackgroundWork(): Promise<void> {
  await pause(DELAY_MS - STEP_MS)
  for (let step = 0; step < STEPS_MAX; step++) {
    const before = busyMs()
    await pause(STEP_MS)
    if (busyMs() - before < STEP_MS * IDLE_SHARE_MAX) return
  }
}
