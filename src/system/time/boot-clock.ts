/** The time since the machine has started (`CLOCK_BOOTTIME`). It counts suspensions, and is the same in all its processes. */
import { constants } from 'node:os'
import { libc, libcFailure, NativeBytes } from '../libc.ts'
import { SystemError } from '../system-error.ts'

const CLOCK_BOOTTIME = 7n
const TIMER_ABSTIME = 1n
/** The sizes of `struct timespec` and `struct sigevent`, and the offset of `sigev_signo`. */
const TIME_BYTES = 16
const EVENT_BYTES = 64
const SIGNAL_AT = 8

/** Numbers of system calls. Before glibc 2.34, the functions of timers are in another library. */
const CALLS_OF: Readonly<Record<string, Readonly<Record<string, bigint>>>> = {
  x64: { clock_gettime: 228n, timer_create: 222n, timer_settime: 223n },
  arm64: { clock_gettime: 113n, timer_create: 107n, timer_settime: 110n },
}

function call(name: string, a: bigint, b: bigint, c = 0n): void {
  const number = CALLS_OF[process.arch]?.[name]
  if (number === undefined) throw new SystemError('Unreachable', `${name} is not available on ${process.arch}`)
  if (libc.syscall(number, a, b, c, 0n, 0n) !== 0) throw libcFailure(name)
}

const time = new NativeBytes(TIME_BYTES)

export function bootTimeMs(): number {
  call('clock_gettime', CLOCK_BOOTTIME, time.address)
  return Number(time.view.getBigInt64(0, true)) * 1000 + Number(time.view.getBigInt64(8, true)) / 1e6
}

function createKillTimer(): bigint {
  const event = new NativeBytes(EVENT_BYTES)
  const id = new NativeBytes(Int32Array.BYTES_PER_ELEMENT)
  event.view.setInt32(SIGNAL_AT, constants.signals.SIGKILL, true)
  call('timer_create', CLOCK_BOOTTIME, event.address, id.address)
  return BigInt(id.view.getInt32(0, true))
}

/** A timer with which the kernel kills this process, also while the process is blocked or stopped. */
export class KillTimer {
  readonly id: bigint
  /** `struct itimerspec`: an interval, which stays 0, and the time. */
  readonly #setting = new NativeBytes(2 * TIME_BYTES)

  /** @param id that of a timer which another thread has created */
  constructor(id = createKillTimer()) {
    this.id = id
  }

  /** Replaces the earlier time. @param atMs as `bootTimeMs` */
  set(atMs: number): void {
    const { view, address } = this.#setting
    view.setBigInt64(TIME_BYTES, BigInt(Math.floor(atMs / 1000)), true)
    view.setBigInt64(TIME_BYTES + 8, BigInt(Math.floor((atMs % 1000) * 1e6)), true)
    call('timer_settime', this.id, TIMER_ABSTIME, address)
  }

  cancel(): void {
    this.set(0)
  }
}
