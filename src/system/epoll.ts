/**
 * The descriptors that a thread waits for, with epoll(7): the cost of a wait depends on the number of events, not of watched
 * descriptors. When a descriptor is removed, the last one moves to its index.
 *
 * Hot path: no objects, one system call. poll(2) takes a tenth of a node's time under TPC-B, because it enters and leaves the
 * wait queues of a dozen sockets twice for each message.
 */
import { EINTR, errno, libc, libcFailure, NativeBytes } from './libc.ts'

export const POLL_IN = 1
export const POLL_OUT = 4
/** Reports no events at all, not even errors. */
export const PAUSED = -1

const CLOSE_ON_EXEC = 0o2000000
const ADD = 1
const REMOVE = 2
const CHANGE = 3
/** The number of epoll_pwait2(2), which is the same on x86-64 and arm64. */
const EPOLL_PWAIT2 = 441n

/** `struct epoll_event` is packed on x86-64 only: events, then 64 bits of ours, of which the low half is used. */
const [EVENT_BYTES, DATA_WORD] = process.arch === 'x64' ? [12, 1] : [16, 2]
/** Events of one wait; the next one returns the others. */
const EVENTS_MAX = 64
const EVENT_WORDS = EVENT_BYTES / Int32Array.BYTES_PER_ELEMENT

export class PollSet<Owner> {
  readonly owners: Owner[] = []
  readonly #epoll: number
  readonly #fds: number[] = []
  readonly #watched: number[] = []
  readonly #events: number[] = []
  readonly #slots = new Map<number, number>()
  readonly #event = new NativeBytes(EVENT_BYTES)
  readonly #eventWords = new Int32Array(this.#event.bytes.buffer)
  readonly #ready = new NativeBytes(EVENTS_MAX * EVENT_BYTES)
  readonly #readyWords = new Int32Array(this.#ready.bytes.buffer)
  #readyCount = 0
  /** A `struct timespec`. */
  readonly #timeout = new NativeBytes(16)
  /** False before Linux 5.11, and where a container forbids the call. */
  #hasExactWaits = true

  constructor() {
    this.#epoll = libc.epoll_create1(CLOSE_ON_EXEC)
    if (this.#epoll < 0) throw libcFailure('epoll_create1')
  }

  /** @returns the slot of the descriptor */
  add(owner: Owner, fd: number, events: number): number {
    const slot = this.owners.length
    this.#control(ADD, fd, events)
    this.owners.push(owner)
    this.#fds.push(fd)
    this.#watched.push(events)
    this.#events.push(0)
    this.#slots.set(fd, slot)
    return slot
  }

  /** Call this before closing the descriptor. @returns the owner that has moved to the slot, if any */
  remove(slot: number): Owner | undefined {
    const fd = this.#fds[slot]!
    this.watch(slot, PAUSED)
    this.#slots.delete(fd)
    const moved = this.owners.pop()
    const [lastFd, lastWatched, lastEvents] = [this.#fds.pop()!, this.#watched.pop()!, this.#events.pop()!]
    if (slot === this.owners.length || moved === undefined) return undefined
    this.owners[slot] = moved
    this.#fds[slot] = lastFd
    this.#watched[slot] = lastWatched
    this.#events[slot] = lastEvents
    this.#slots.set(lastFd, slot)
    return moved
  }

  watch(slot: number, events: number): void {
    const before = this.#watched[slot]!
    if (before === events) return
    this.#watched[slot] = events
    this.#control(events === PAUSED ? REMOVE : before === PAUSED ? ADD : CHANGE, this.#fds[slot]!, events)
  }

  /** The events of the last `wait`: `POLL_IN`, `POLL_OUT` and errors; 0 when there are none. */
  eventsOf(slot: number): number {
    return this.#events[slot]!
  }

  /** Waits up to `timeoutMs`, which may have a fraction, for events. @returns the number of descriptors with events */
  wait(timeoutMs: number): number {
    this.#clearEvents()
    const ready = this.#wait(timeoutMs)
    if (ready < 0) {
      const code = errno()
      if (code !== EINTR) throw libcFailure('epoll_wait', code)
      return 0
    }
    this.#readyCount = ready
    for (let i = 0; i < ready; i++) {
      const slot = this.#slots.get(this.#readyWords[i * EVENT_WORDS + DATA_WORD]!)
      if (slot !== undefined) this.#events[slot] = this.#readyWords[i * EVENT_WORDS]!
    }
    return ready
  }

  #wait(timeoutMs: number): number {
    if (!Number.isInteger(timeoutMs) && this.#hasExactWaits) {
      const { view, address } = this.#timeout
      view.setUint32(0, timeoutMs / 1000, true)
      view.setUint32(8, (timeoutMs % 1000) * 1e6, true)
      const ready = libc.syscall(
        EPOLL_PWAIT2,
        BigInt(this.#epoll),
        this.#ready.address,
        BigInt(EVENTS_MAX),
        address,
        0n,
      )
      if (ready >= 0 || errno() === EINTR) return ready
      this.#hasExactWaits = false
    }
    return libc.epoll_wait(this.#epoll, this.#ready.address, EVENTS_MAX, Math.ceil(timeoutMs))
  }

  /** Clears the events of the previous wait. */
  #clearEvents(): void {
    for (let i = 0; i < this.#readyCount; i++) {
      const slot = this.#slots.get(this.#readyWords[i * EVENT_WORDS + DATA_WORD]!)
      if (slot !== undefined) this.#events[slot] = 0
    }
    this.#readyCount = 0
  }

  close(): void {
    libc.close(this.#epoll)
  }

  #control(what: number, fd: number, events: number): void {
    this.#eventWords[0] = events
    this.#eventWords[DATA_WORD] = fd
    if (libc.epoll_ctl(this.#epoll, what, fd, this.#event.address) !== 0) throw libcFailure('epoll_ctl')
  }
}
