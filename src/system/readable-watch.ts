/** Watches any descriptor in Node's event loop, through libuv. */
import { POLL_IN } from './epoll.ts'
import { errorName, ffi, libc, NativeBytes } from './libc.ts'

const UV_POLL = 8
const UV_READABLE = 1

/** `struct pollfd` of poll(2). */
const POLLED = { fd: 0, events: 4, results: 6, bytes: 8 }

/** Whether the watched descriptor is readable, or else whether the event loop has events of other descriptors. */
export type Readiness = 'readable' | 'other' | 'nothing'

/** Symbols of the program itself: Node exports its libuv for addons, and the interface of uv_poll is public. */
const node = ffi.dlopen(null, {
  uv_backend_fd: { return: 'i32', arguments: ['pointer'] },
  uv_handle_size: { return: 'u64', arguments: ['i32'] },
  uv_poll_init: { return: 'i32', arguments: ['pointer', 'pointer', 'i32'] },
  uv_poll_start: { return: 'i32', arguments: ['pointer', 'i32', 'pointer'] },
  uv_poll_stop: { return: 'i32', arguments: ['pointer'] },
  uv_close: { return: 'void', arguments: ['pointer', 'pointer'] },
})
const uv = node.functions

/** Handles are never freed: libuv writes to one until its close is complete, one turn of the loop later. 160 bytes each. */
const handles: NativeBytes[] = []

/**
 * Calls `onReadable` from the event loop for as long as a descriptor is readable. The callback runs as an immediate of the
 * same turn of the loop, so promises and errors behave as in any callback of Node; inside a callback of `node:ffi` they
 * do not.
 *
 * In a worker thread, call `close` before the thread ends: Node aborts when it finds a handle that it does not know.
 */
export class ReadableWatch {
  readonly #handle: NativeBytes
  readonly #callback: bigint
  readonly #onReadable: () => void
  /** The watched descriptor, and the event loop's epoll. */
  readonly #polled = new NativeBytes(2 * POLLED.bytes)
  #state: 'stopped' | 'watching' | 'called' | 'closed' = 'stopped'
  readonly #run = () => {
    if (this.#state !== 'called') return
    this.#state = 'watching'
    this.#onReadable()
  }

  constructor(fd: number, onReadable: () => void) {
    this.#onReadable = onReadable
    this.#handle = new NativeBytes(Number(uv.uv_handle_size(UV_POLL)))
    const loop = ffi.getCurrentEventLoop()
    const failure = uv.uv_poll_init(loop, this.#handle.address, fd)
    if (failure !== 0) throw new Error(`uv_poll_init: ${errorName(-failure)}`)
    handles.push(this.#handle)
    for (const [i, polled] of [fd, uv.uv_backend_fd(loop)].entries()) {
      this.#polled.view.setInt32(i * POLLED.bytes + POLLED.fd, polled, true)
      this.#polled.view.setInt16(i * POLLED.bytes + POLLED.events, POLL_IN, true)
    }
    this.#callback = node.lib.registerCallback({ return: 'void', arguments: ['pointer', 'i32', 'i32'] }, () => {
      if (this.#state !== 'watching') return
      this.#state = 'called'
      setImmediate(this.#run)
    })
  }

  /** Checks without waiting. Timers are not included. An error of the descriptor counts as readable, as a read reports it. */
  check(): Readiness {
    const count = libc.poll(this.#polled.address, 2n, 0)
    if (count === 0) return 'nothing'
    return count > 0 && this.#polled.view.getInt16(POLLED.results, true) !== 0 ? 'readable' : 'other'
  }

  start(): void {
    if (this.#state !== 'stopped') return
    const failure = uv.uv_poll_start(this.#handle.address, UV_READABLE, this.#callback)
    if (failure !== 0) throw new Error(`uv_poll_start: ${errorName(-failure)}`)
    this.#state = 'watching'
  }

  stop(): void {
    if (this.#state !== 'watching' && this.#state !== 'called') return
    uv.uv_poll_stop(this.#handle.address)
    this.#state = 'stopped'
  }

  close(): void {
    if (this.#state === 'closed') return
    this.stop()
    this.#state = 'closed'
    uv.uv_close(this.#handle.address, 0n)
    // A callback cannot be unregistered while it runs.
    setImmediate(() => node.lib.unregisterCallback(this.#callback))
  }
}
