/** With `--import`, lets SIGWINCH block the main thread of a process for longer than a lease, as loading code does under load. */
import { isMainThread } from 'node:worker_threads'

const BLOCKED_MS = 6000

if (isMainThread) process.on('SIGWINCH', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS))
