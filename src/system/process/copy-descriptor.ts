import { closeSync } from 'node:fs'
import { libc } from '../libc.ts'

/** The numbers are the same on all architectures. */
const SYSCALL = { pidfdOpen: 434n, pidfdGetfd: 438n }

/**
 * Duplicates a descriptor of a process that this one may trace.
 * @returns undefined if it is gone, or pidfd_getfd(2) is not allowed: before Linux 5.6, and in Docker without CAP_SYS_PTRACE
 */
export function copyDescriptor(pid: number, fd: number): number | undefined {
  const pidfd = libc.syscall(SYSCALL.pidfdOpen, BigInt(pid), 0n, 0n, 0n, 0n)
  if (pidfd < 0) return undefined
  const copy = libc.syscall(SYSCALL.pidfdGetfd, BigInt(pidfd), BigInt(fd), 0n, 0n, 0n)
  closeSync(pidfd)
  return copy < 0 ? undefined : copy
}
