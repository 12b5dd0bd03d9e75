/** Keeps the work that one side leaves behind, such as merges of layers or the replay of standbys, out of the next side's time. */
import { cpus } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'

/** Storage nodes begin to merge within this time after a bulk load. */
const DELAY_MS = 6000
const STEP_MS = 500
/** The machine counts as idle below this share of one processor. */
const IDLE_SHARE_MAX = 0.2

const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.sys, 0)

/** @param msMax limits the wait, as the machine may have other work */
export async function waitForBackgroundWork(msMax = 20_000): Promise<void> {
  await pause(DELAY_MS - STEP_MS)
  for (let ms = 0; ms < msMax; ms += STEP_MS) {
    const before = busyMs()
    await pause(STEP_MS)
    if (busyMs() - before < STEP_MS * IDLE_SHARE_MAX) return
  }
}
