/**
 * Moves an engine's shared memory to large pages. On a machine that has run for a while, memory is fragmented, so the engine
 * first gets small pages (docs/operate/host.md#huge-pages). Memory that the engine has not used yet is left
 * alone, and the engine is charged for the large pages. This needs Linux 6.1, large pages enabled before the engine started,
 * and the right to advise other processes; otherwise nothing happens.
 */
import { closeSync, openSync, readFileSync } from 'node:fs'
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
/** The memory has not been used yet, or is in use at this moment. */
const RETRY_LATER = new Set([EINVAL, EAGAIN])
/** No unfragmented memory is free, or the engine's cgroup is full. Searching costs more than a large page saves. */
const NO_MEMORY = new Set([ENOMEM, EBUSY])

const SEEK_DATA = 3

/** Opens the file behind a shared mapping. That needs more rights than advising its process. */
function openMapping(pid: number, range: string): number | undefined {
  try {
    return openSync(`/proc/${pid}/map_files/${range}`, 'r')
  } catch {
    return undefined
  }
}

/**
 * Returns the addresses of possible large pages in the memory that a process shares with its children. It leaves out those that
 * are known to be unused: the kernel would allocate and clear a large page for each before it refuses.
 */
export function usedAddresses(pid: number, bytes: number): number[] {
  const addresses: number[] = []
  const maps = readFileSync(`/proc/${pid}/maps`, 'latin1')
  for (const [, from = '', to = ''] of maps.matchAll(/^(\w+)-(\w+) rw-s 0+ .* \/dev\/zero \(deleted\)$/gm)) {
    const [start, end] = [Number.parseInt(from, 16), Number.parseInt(to, 16)]
    const fd = openMapping(pid, `${from}-${to}`)
    for (let at = Math.ceil(start / bytes) * bytes; ; at += bytes) {
      const offset = fd === undefined ? at - start : Number(libc.lseek(fd, BigInt(at - start), SEEK_DATA))
      at = Math.floor((start + offset) / bytes) * bytes
      if (offset < 0 || at + bytes > end) break
      addresses.push(at)
    }
    if (fd !== undefined) closeSync(fd)
  }
  return addresses
}

export class LargeBuffers {
  readonly #pid: number
  readonly #pidfd: number
  /** The argument of the system call, a `struct iovec`: address and length. */
  readonly #range = new NativeBytes(16)
  /** Addresses to try in this round. */
  #current: number[] = []
  readonly #large = new Set<number>()
  #pauseMs = PAUSE_MS_MIN
  #timer: NodeJS.Timeout

  /** @param pid the main process of an engine, which has created the shared memory */
  constructor(pid: number) {
    this.#pid = pid
    this.#pidfd = libc.syscall(PIDFD_OPEN, BigInt(pid), 0n, 0n, 0n, 0n)
    this.#timer = setTimeout(() => this.#beginRound(), FIRST_ROUND_AFTER_MS).unref()
  }

  stop(): void {
    clearTimeout(this.#timer)
    if (this.#pidfd >= 0) closeSync(this.#pidfd)
  }

  #beginRound(): void {
    try {
      const bytes = Number(readFileSync(LARGE_PAGE_FILE, 'latin1'))
      this.#current = usedAddresses(this.#pid, bytes).filter((address) => !this.#large.has(address))
      this.#range.view.setBigUint64(8, BigInt(bytes), true)
    } catch {
      // The kernel has no large pages, or the engine has ended.
      return
    }
    this.#work()
  }

  #work(): void {
    const endMs = performance.now() + WORK_MS
    for (let address = this.#current.pop(); address !== undefined; address = this.#current.pop()) {
      const failure = this.#makeLarge(address)
      if (failure === 0) {
        this.#large.add(address)
        this.#pauseMs = PAUSE_MS_MIN
      }
      if (NO_MEMORY.has(failure)) break
      // The engine has ended, or we have no right to advise it.
      if (failure !== 0 && !RETRY_LATER.has(failure)) return
      if (performance.now() >= endMs) {
        this.#timer = setTimeout(() => this.#work(), REST_MS).unref()
        return
      }
    }
    this.#timer = setTimeout(() => this.#beginRound(), this.#pauseMs).unref()
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX)
  }

  /** @returns 0 if the page is large now, or was before; otherwise the error: EINVAL for memory that was never used */
  #makeLarge(address: number): number {
    this.#range.view.setBigUint64(0, BigInt(address), true)
    const result = libc.syscall(PROCESS_MADVISE, BigInt(this.#pidfd), this.#range.address, 1n, MADV_COLLAPSE, 0n)
    return result < 0 ? errno() : 0
  }
}
