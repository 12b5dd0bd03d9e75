/** With `--import`, lets signals block threads of an instance's processes. */
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

const BLOCKED_MS = 6000

if (isMainThread) {
  // Longer than a lease, as loading code takes under load.
  process.on('SIGWINCH', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS))
  // A thread of the supervisor waits until a file in its mount is durable. The last argument is its settings file.
  process.on('SIGURG', () => {
    writeFile(join(dirname(process.argv.at(-1)!), 'mount', 'synced'), 'x', { flush: true }).catch(() => {})
  })
}
