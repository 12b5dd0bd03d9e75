/**
 * `node tracer-main.ts PID`: restarts the connect(2) calls of a process and its descendants that a signal interrupts while they
 * wait for the broker. Processes stop only for signals and forks, and continue if this one exits. For x86-64.
 */

import { closeSync, readFileSync, readlinkSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { EINTR, errno, libc, NativeBytes } from '../../system/libc.ts'
import { copyDescriptor } from '../../system/process/copy-descriptor.ts'
import { readOrUndefined } from '../../system/process/processes.ts'

const SYSCALL = { connect: 42n, ptrace: 101n }
const PTRACE = { pokeUser: 6n, continue: 7n, getRegisters: 12n, seize: 0x4206n, listen: 0x4208n }
/** PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE */
const FOLLOW_CHILDREN = 0xen
const PTRACE_EVENT_STOP = 128
const WALL = 0x4000_0000
const STATUS_STOPPED = 0x7f
/** The offsets of `rax`, `rdi` and `orig_rax` in `struct user_regs_struct`, and its size. */
const REGISTERS = { result: 80, socket: 112, call: 120, bytes: 216 }
/** The kernel's internal results: the call is restarted only with `SA_RESTART`, or always. */
const ERESTARTSYS = -512n
const ERESTARTNOINTR = -513n
const STDOUT = 1
const POLLOUT = 4

const registers = new NativeBytes(REGISTERS.bytes)
const waitStatus = new NativeBytes(Int32Array.BYTES_PER_ELEMENT)

/** Fails if the thread was killed meanwhile. */
const ptrace = (request: bigint, thread: number, address = 0n, data = 0n): boolean =>
  libc.syscall(SYSCALL.ptrace, request, BigInt(thread), address, BigInt.asUintN(64, data), 0n) === 0

/** The kernel lists a socket once its handshake has begun, with its inode in the tenth column. This takes milliseconds. */
function isListed(thread: number, socket: number): boolean {
  const inode = readOrUndefined(() => readlinkSync(`/proc/${thread}/fd/${socket}`))?.match(/\d+/)?.[0]
  const row = new RegExp(`^ *(?:\\S+ +){9}${inode} `, 'm')
  return ['tcp', 'tcp6'].some((table) =>
    row.test(readOrUndefined(() => readFileSync(`/proc/${thread}/net/${table}`, 'latin1')) ?? ''),
  )
}

/** Whether a socket waits for a TCP handshake. Before and after that, it polls as writable. */
function isConnecting(thread: number, socket: number): boolean {
  const pid = readOrUndefined(() => readFileSync(`/proc/${thread}/status`, 'latin1'))?.match(/^Tgid:\s(\d+)/m)?.[1]
  const copy = copyDescriptor(Number(pid ?? thread), socket)
  if (copy === undefined) return isListed(thread, socket)
  const readyCount = libc.poll(Int32Array.of(copy, POLLOUT), 1n, 0)
  closeSync(copy)
  return readyCount === 0
}

function restartSuspendedConnect(thread: number): void {
  const { view, address } = registers
  if (!ptrace(PTRACE.getRegisters, thread, 0n, address)) return
  if (view.getBigInt64(REGISTERS.call, true) !== SYSCALL.connect) return
  if (view.getBigInt64(REGISTERS.result, true) !== ERESTARTSYS) return
  // Ctrl-C and alarms must still interrupt the wait for a server.
  if (isConnecting(thread, view.getUint32(REGISTERS.socket, true))) return
  ptrace(PTRACE.pokeUser, thread, BigInt(REGISTERS.result), ERESTARTNOINTR)
}

function resume(thread: number, status: number): void {
  const [signal, event] = [(status >> 8) & 0xff, status >> 16]
  const isDelivery = event === 0
  const isJobStop = event === PTRACE_EVENT_STOP && signal !== constants.signals.SIGTRAP
  if (isDelivery) restartSuspendedConnect(thread)
  ptrace(isJobStop ? PTRACE.listen : PTRACE.continue, thread, 0n, isDelivery ? BigInt(signal) : 0n)
}

if (!ptrace(PTRACE.seize, Number(process.argv[2]), 0n, FOLLOW_CHILDREN)) process.exit(1)
writeSync(STDOUT, 'attached')
for (;;) {
  const thread = libc.waitpid(-1, waitStatus.address, WALL)
  if (thread < 0 && errno() !== EINTR) break
  const status = waitStatus.view.getInt32(0, true)
  if (thread > 0 && (status & 0xff) === STATUS_STOPPED) resume(thread, status)
}
