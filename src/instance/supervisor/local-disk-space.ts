/** Delays the start of an engine while the local disk is full, as it would only crash. */
import { statfs } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'

/** The space for an engine's configuration and log files, and the first writes of a reader. */
const START_BYTES = 8 << 20
const CHECK_MS = 500

async function isFull(folder: string): Promise<boolean> {
  const { bavail, bsize } = await statfs(folder)
  return bavail * bsize < START_BYTES
}

export interface DiskSpaceOptions {
  /** Called once, with the reason, if there is not enough space. */
  onWaiting(reason: string): void
  /** Called after each check, to show that the instance does not hang. */
  onCheck(): void
  isWanted(): boolean
}

/** Resolves when there is enough space, or when the instance is no longer wanted. */
export async function waitForDiskSpace(folder: string, options: DiskSpaceOptions): Promise<void> {
  for (let isFirst = true; options.isWanted() && (await isFull(folder)); isFirst = false) {
    if (isFirst) options.onWaiting('the local disk is full: free at least 8 MiB')
    options.onCheck()
    await pause(CHECK_MS)
  }
}
