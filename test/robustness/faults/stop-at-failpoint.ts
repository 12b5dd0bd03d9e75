/**
 * Preloaded into the processes of a region (`NODE_OPTIONS`). A process that reaches a failpoint renames the file of that name to
 * `stopped-PID`, if there is one in the directory that this module's URL names. It then blocks until the test deletes the file.
 */
import { subscribe } from 'node:diagnostics_channel'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'

/** A test that was interrupted must still be able to stop the region. */
const STOPPED_MS_MAX = 30_000

const directory = new URL(import.meta.url).searchParams.get('directory') ?? ''

subscribe('borealis:failpoint', (name) => {
  const [armed, stopped] = [join(directory, `${name}`), join(directory, `stopped-${process.pid}`)]
  if (!existsSync(armed)) return
  renameSync(armed, stopped)
  const endMs = performance.now() + STOPPED_MS_MAX
  while (existsSync(stopped) && performance.now() < endMs)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
})
