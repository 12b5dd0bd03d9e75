/** A seccomp filter that suspends each connect(2) until another process responds: seccomp_unotify(2). */
import { constants } from 'node:os'
import { errno, libc, NativeBytes } from '../libc.ts'

/** The `AUDIT_ARCH_*` value and the system call numbers of the native ABI. */
const ABI =
  process.arch === 'arm64'
    ? { arch: 0xc000_00b7, connect: 203, prctl: 167n, seccomp: 277n }
    : { arch: 0xc000_003e, connect: 42, prctl: 157n, seccomp: 317n }
const X32_SYSCALL_BIT = 0x4000_0000

const BPF = { load: 0x20, jumpIfEqual: 0x15, return: 0x06 }
const ACTION = { allow: 0x7fff_0000, notify: 0x7fc0_0000, killProcess: 0x8000_0000 }
/** Offsets in `struct seccomp_data`. */
const DATA = { number: 0, arch: 4 }

/** The filter reads no arguments, so the kernel caches its result for all other calls. Other ABIs have other numbers. */
const FILTER: readonly (readonly [code: number, operand: number, skipIfTrue?: number, skipIfFalse?: number])[] = [
  [BPF.load, DATA.arch],
  [BPF.jumpIfEqual, ABI.arch, 0, 5],
  [BPF.load, DATA.number],
  [BPF.jumpIfEqual, ABI.connect, 2],
  [BPF.jumpIfEqual, ABI.connect | X32_SYSCALL_BIT, 2],
  [BPF.return, ACTION.allow],
  [BPF.return, ACTION.notify],
  [BPF.return, ACTION.killProcess],
]
const SOCK_FPROG_BYTES = 16
const INSTRUCTION_BYTES = 8

const SET_MODE_FILTER = 1n
const PR_SET_NO_NEW_PRIVS = 38n
/** Keeps Linux before 5.16 from turning on speculation mitigations, which would slow down every query. */
const FLAG_SPEC_ALLOW = 4n
const FLAG_NEW_LISTENER = 8n
/** Signals do not interrupt a call that the listener has received. Needs Linux 5.19. */
const FLAG_WAIT_KILLABLE_RECV = 32n
/** A call that a signal interrupts earlier is restarted, even without `SA_RESTART`. Linux 7.3 lacks it. */
const FLAG_RESTART_BEFORE_RECV = 64n

/** The kernel checks the flags before it reads the filter. */
const hasFlag = (flag: bigint): boolean =>
  libc.syscall(ABI.seccomp, SET_MODE_FILTER, FLAG_NEW_LISTENER | flag, 0n, 0n, 0n) < 0 &&
  errno() === constants.errno.EFAULT

/** Whether a suspended call never fails with EINTR. */
export const restartsSuspendedCalls = (): boolean => hasFlag(FLAG_RESTART_BEFORE_RECV)

/** Encodes a `struct sock_fprog`, followed by its instructions. */
function encodeFilter(): NativeBytes {
  const program = new NativeBytes(SOCK_FPROG_BYTES + FILTER.length * INSTRUCTION_BYTES)
  program.view.setUint16(0, FILTER.length, true)
  program.view.setBigUint64(8, program.address + BigInt(SOCK_FPROG_BYTES), true)
  for (const [i, [code, operand, skipIfTrue = 0, skipIfFalse = 0]] of FILTER.entries()) {
    const at = SOCK_FPROG_BYTES + i * INSTRUCTION_BYTES
    program.view.setUint16(at, code, true)
    program.bytes.set([skipIfTrue, skipIfFalse], at + 2)
    program.view.setUint32(at + 4, operand, true)
  }
  return program
}

/** Filters this thread and its future children, permanently. @returns the listener's descriptor, or a negated errno */
export function installConnectFilter(): number {
  const program = encodeFilter()
  const optional = [FLAG_WAIT_KILLABLE_RECV, FLAG_RESTART_BEFORE_RECV].filter(hasFlag)
  const flags = optional.reduce((all, flag) => all | flag, FLAG_NEW_LISTENER | FLAG_SPEC_ALLOW)
  const install = (): number => {
    const listener = libc.syscall(ABI.seccomp, SET_MODE_FILTER, flags, program.address, 0n, 0n)
    return listener < 0 ? -errno() : listener
  }
  const result = install()
  if (result !== -constants.errno.EACCES) return result
  // Only a process without CAP_SYS_ADMIN needs this, which disables setuid programs.
  libc.syscall(ABI.prctl, PR_SET_NO_NEW_PRIVS, 1n, 0n, 0n, 0n)
  return install()
}

/** A suspended call. */
export interface ConnectCall {
  readonly id: bigint
  readonly threadId: number
  readonly socket: number
  /** The location of the `struct sockaddr` in the caller's memory. */
  readonly pointer: bigint
  readonly length: number
}

const IOCTL = { receive: 0xc050_2100n, send: 0xc018_2101n, isValid: 0x4008_2102n }
const FLAG_CONTINUE = 1
const POLLIN = 0x1
const POLLHUP = 0x10

/** The argument of each call below. `struct seccomp_notif` is the largest. */
const scratch = new NativeBytes(80)

/** Never blocks. @returns `unused` when the last filtered process has exited; undefined if no call is waiting */
export function receiveCall(listener: number): ConnectCall | 'unused' | undefined {
  const { view, bytes, address } = scratch
  view.setInt32(0, listener, true)
  view.setInt16(4, POLLIN, true)
  const events = libc.poll(address, 1n, 0) > 0 ? view.getInt16(6, true) : 0
  // The ioctl ignores O_NONBLOCK. After POLLIN it returns at once, with ENOENT if a signal has withdrawn the call.
  if (!(events & POLLIN)) return events & POLLHUP ? 'unused' : undefined
  bytes.fill(0)
  if (libc.ioctl(listener, IOCTL.receive, address) !== 0) return undefined
  return {
    id: view.getBigUint64(0, true),
    threadId: view.getUint32(8, true),
    socket: view.getInt32(32, true),
    pointer: view.getBigUint64(40, true),
    length: view.getUint32(48, true),
  }
}

function request(listener: number, operation: bigint, { id }: ConnectCall): boolean {
  scratch.view.setBigUint64(0, id, true)
  while (libc.ioctl(listener, operation, scratch.address) !== 0) if (errno() !== constants.errno.EINTR) return false
  return true
}

/** Whether the caller still waits. Otherwise, its memory may have changed, and its id may belong to another thread. */
export const isWaiting = (listener: number, call: ConnectCall): boolean => request(listener, IOCTL.isValid, call)

/** Lets the kernel execute the call in the caller, or fails it with an errno. Does nothing if the caller no longer waits. */
export function respond(listener: number, call: ConnectCall, response: 'continue' | number): void {
  scratch.bytes.fill(0)
  if (response === 'continue') scratch.view.setUint32(20, FLAG_CONTINUE, true)
  else scratch.view.setInt32(16, -response, true)
  request(listener, IOCTL.send, call)
}
