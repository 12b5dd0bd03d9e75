/**
 * Moves an engine's shared memory to large pages. On a machine that has run for a while, memory is fragmented, so the engine
 * first gets small pages (docs/operate/host.md#huge-pages). Memory that the engine has not used yet is left
 * alone, and the engine is charged for the large pages. This needs Linux 6.1, large pages enabled before the engine started,
 * and the right to advise other processes; otherwise nothing happens.
 */
import { closeSync, readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { errno, libc, NativeBytes } from '../../system/libc.ts'

/** System call numbers, which are the same on x86-64 and arm64. */
const PIDFD_OPEN = 434n
const PROCESS_MADVISE = 440n
const MADV_COLLAPSE = 25n

const LARGE_PAGE_FILE = '/sys/kernel/mm/transparent_hugepage/hpage_pmd_size'

/** Creating a large page takes a millisecond, which blocks this process and the sessions that use the page. */
const WORK_MS = 5
const REST_MS = 25
/** The first queries, and the readers that start after a writer, come first. */
const FIRST_ROUND_AFTER_MS = 1000
/** The pause between rounds, which look for memory that has come into use. It doubles after each round without success. */
const PAUSE_MS_MIN = 5000
const PAUSE_MS_MAX = 30_000

const { EAGAIN, EBUSY, EINVAL, ENOMEM } = constants.errno
/** The memory has not been used yet, or is in use at this moment. Trying costs a microsecond. */
const RETRY_LATER = new Set([EINVAL, EAGAIN])
/** No unfragmented memory is free, or the engine's cgroup is full. Searching costs more than a large page saves. */
const NO_MEMORY = new Set([ENOMEM, EBUSY])

/** Addresses of all possible large pages in the memory that a process shares with its children. */
function largePageAddresses(pid: number, bytes: number): number[] {
  const addresses: number[] = []
  for (const [, start = '', end = ''] of readFileSync(`/proc/${pid}/maps`, 'latin1').matchAll(
    /^(\w+)-(\w+) rw-s .* \/dev\/zero \(deleted\)$/gm,
  )) {
    const last = Number.parseInt(end, 16) - bytes
    for (let at = Math.ceil(Number.parseInt(start, 16) / bytes) * bytes; at <= last; at += bytes) addresses.push(at)
  }
  return addresses
}

export class LargeBuffers {
  readonly #pidfd: number
  /** The argument of the system call, a `struct iovec`: address and length. */
  readonly #range = new NativeBytes(16)
  /** Addresses to try in this round. */
  #current: number[] = []
  /** Addresses to try again in the next round. */
  #next: number[] = []
  #pauseMs = PAUSE_MS_MIN
  #timer: NodeJS.Timeout | undefined

  /** @param pid the main process of an engine, which has created the shared memory */
  constructor(pid: number) {
    this.#pidfd = libc.syscall(PIDFD_OPEN, BigInt(pid), 0n, 0n, 0n, 0n)
    try {
      const bytes = Number(readFileSync(LARGE_PAGE_FILE, 'latin1'))
      this.#current = largePageAddresses(pid, bytes)
      this.#range.view.setBigUint64(8, BigInt(bytes), true)
      this.#schedule(FIRST_ROUND_AFTER_MS)
    } catch {
      // The kernel has no large pages, or the engine has just ended.
    }
  }

  stop(): void {
    clearTimeout(this.#timer)
    if (this.#pidfd >= 0) closeSync(this.#pidfd)
  }

  #schedule(ms: number): void {
    this.#timer = setTimeout(() => this.#work(), ms).unref()
  }

  #work(): void {
    const endMs = performance.now() + WORK_MS
    for (let address = this.#current.pop(); address !== undefined; address = this.#current.pop()) {
      const failure = this.#makeLarge(address)
      if (failure === 0) this.#pauseMs = PAUSE_MS_MIN
      else this.#next.push(address)
      if (NO_MEMORY.has(failure)) break
      // The engine has ended, or we have no right to advise it.
      if (failure !== 0 && !RETRY_LATER.has(failure)) return
      if (performance.now() >= endMs) {
        this.#schedule(REST_MS)
        return
      }
    }
    this.#current = this.#current.concat(this.#next)
    this.#next = []
    if (this.#current.length === 0) return
    this.#schedule(this.#pauseMs)
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX)
  }

  /** @returns 0 if the page is large now, or was before; otherwise the error: EINVAL for memory that was never used */
  #makeLarge(address: number): number {
    this.#range.view.setBigUint64(0, BigInt(address), true)
    const result = libc.syscall(PROCESS_MADVISE, BigInt(this.#pidfd), this.#range.address, 1n, MADV_COLLAPSE, 0n)
    return result < 0 ? errno() : 0
  }
}
