/**
 * Functions of the C library that Node does not offer, or not synchronously: sockets and epoll without an event loop, locks,
 * mounts, namespaces, and passing descriptors to other processes. This needs Linux with glibc, or with musl under the name
 * `libc.so.6`. The constants are the same on x86-64 and arm64.
 *
 * Hot path. Measured: 0.15 us for a call with small numbers, 0.26 us with a pointer and a length as bigint, 0.34 us with
 * a typed array in place of the pointer. That is why buffers are passed by address.
 */
import { constants } from 'node:os'
import { loadFfi } from './ffi.ts'
import { SystemError } from './system-error.ts'

export const ffi = loadFfi()

export const libc = ffi.dlopen('libc.so.6', {
  // Sockets and events
  socket: { return: 'i32', arguments: ['i32', 'i32', 'i32'] },
  socketpair: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'pointer'] },
  bind: { return: 'i32', arguments: ['i32', 'pointer', 'u32'] },
  listen: { return: 'i32', arguments: ['i32', 'i32'] },
  connect: { return: 'i32', arguments: ['i32', 'pointer', 'u32'] },
  accept4: { return: 'i32', arguments: ['i32', 'pointer', 'pointer', 'i32'] },
  setsockopt: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'pointer', 'u32'] },
  getsockopt: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer'] },
  epoll_create1: { return: 'i32', arguments: ['i32'] },
  epoll_ctl: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'pointer'] },
  epoll_wait: { return: 'i32', arguments: ['i32', 'pointer', 'i32', 'i32'] },
  poll: { return: 'i32', arguments: ['pointer', 'u64', 'i32'] },
  eventfd: { return: 'i32', arguments: ['u32', 'i32'] },
  // These return ssize_t. At most 31 bits are used here, and a number is cheaper than a bigint.
  recv: { return: 'i32', arguments: ['i32', 'pointer', 'u64', 'i32'] },
  send: { return: 'i32', arguments: ['i32', 'pointer', 'u64', 'i32'] },
  recvmsg: { return: 'i32', arguments: ['i32', 'pointer', 'i32'] },
  sendmsg: { return: 'i32', arguments: ['i32', 'pointer', 'i32'] },
  read: { return: 'i32', arguments: ['i32', 'pointer', 'u64'] },
  write: { return: 'i32', arguments: ['i32', 'pointer', 'u64'] },
  preadv2: { return: 'i32', arguments: ['i32', 'pointer', 'i32', 'i64', 'i32'] },
  // Memory
  malloc_trim: { return: 'i32', arguments: ['u64'] },
  memfd_create: { return: 'i32', arguments: ['pointer', 'u32'] },
  // Files and mounts
  close: { return: 'i32', arguments: ['i32'] },
  dup2: { return: 'i32', arguments: ['i32', 'i32'] },
  flock: { return: 'i32', arguments: ['i32', 'i32'] },
  fallocate: { return: 'i32', arguments: ['i32', 'i32', 'i64', 'i64'] },
  lseek: { return: 'i64', arguments: ['i32', 'i64', 'i32'] },
  posix_fadvise: { return: 'i32', arguments: ['i32', 'i64', 'i64', 'i32'] },
  ioctl: { return: 'i32', arguments: ['i32', 'u64', 'u64'] },
  mount: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'u64', 'pointer'] },
  umount2: { return: 'i32', arguments: ['pointer', 'i32'] },
  pivot_root: { return: 'i32', arguments: ['pointer', 'pointer'] },
  chroot: { return: 'i32', arguments: ['pointer'] },
  chdir: { return: 'i32', arguments: ['pointer'] },
  fchdir: { return: 'i32', arguments: ['i32'] },
  getxattr: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'u64'] },
  getrandom: { return: 'i32', arguments: ['pointer', 'u64', 'u32'] },
  // Processes
  sched_yield: { return: 'i32', arguments: [] },
  unshare: { return: 'i32', arguments: ['i32'] },
  setns: { return: 'i32', arguments: ['i32', 'i32'] },
  prctl: { return: 'i32', arguments: ['i32', 'u64'] },
  setresuid: { return: 'i32', arguments: ['u32', 'u32', 'u32'] },
  setfsuid: { return: 'i32', arguments: ['u32'] },
  setfsgid: { return: 'i32', arguments: ['u32'] },
  setsid: { return: 'i32', arguments: [] },
  signal: { return: 'pointer', arguments: ['i32', 'pointer'] },
  execvpe: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer'] },
  capset: { return: 'i32', arguments: ['pointer', 'pointer'] },
  waitpid: { return: 'i32', arguments: ['i32', 'pointer', 'i32'] },
  // The number of arguments that the longest call needs; the kernel ignores the others.
  syscall: { return: 'i32', arguments: ['i64', 'u64', 'u64', 'u64', 'u64', 'u64'] },
  __errno_location: { return: 'pointer', arguments: [] },
}).functions

/** Each thread has its own errno, and its own instance of this module. */
const errnoAddress = libc.__errno_location()

/** The error of the last call. Read it before any other call. */
export const errno = (): number => ffi.getInt32(errnoAddress)

export const { EAGAIN, EINTR, EWOULDBLOCK } = constants.errno

const ERROR_NAMES = new Map(Object.entries(constants.errno).map(([name, number]) => [number, name]))
export const errorName = (number: number): string => ERROR_NAMES.get(number) ?? `error ${number}`

/** An exception for a call that is not expected to fail. */
export function libcFailure(call: string, number = errno()): SystemError {
  return new SystemError('Unreachable', `${call}: ${errorName(number)}`)
}

/** A string that ends with a zero byte, as C expects it. */
export const cString = (text: string): Buffer => Buffer.from(`${text}\0`)

/** The address of bytes, for a call during which the caller keeps them. Reading `buffer` moves a small array out of V8's heap. */
export const addressOf = (bytes: Uint8Array): bigint =>
  ffi.getRawPointer(bytes.buffer as ArrayBuffer) + BigInt(bytes.byteOffset)

/**
 * Zeroed bytes with a fixed address. An address alone does not keep memory alive (the garbage collector frees what only
 * the kernel still writes to), so keep the object for as long as the address is used.
 */
export class NativeBytes {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly view: DataView<ArrayBuffer>
  readonly address: bigint

  constructor(length: number) {
    // With a separate ArrayBuffer, as small typed arrays may be in V8's heap and move.
    const buffer = new ArrayBuffer(length)
    this.bytes = new Uint8Array(buffer)
    this.view = new DataView(buffer)
    this.address = ffi.getRawPointer(buffer)
  }
}
