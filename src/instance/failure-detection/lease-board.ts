/**
 * A file in memory through which a writer's file server passes renewals of the storage lease to its supervisor. Unlike messages,
 * it needs the main thread of neither process.
 */
import { openSync, readSync, writeSync } from 'node:fs'
import { cString, libc, libcFailure } from '../../system/libc.ts'

const MFD_CLOEXEC = 1
const RENEWAL_BYTES = 4 * Float64Array.BYTES_PER_ELEMENT

/** Creates the board in the supervisor. @returns its descriptor */
export function createBoard(): number {
  const fd = libc.memfd_create(cString('lease'), MFD_CLOEXEC)
  if (fd < 0) throw libcFailure('memfd_create')
  return fd
}

/** Opens the board of the parent process. @param parentFd its descriptor there */
export const openBoard = (parentFd: number): number => openSync(`/proc/${process.ppid}/fd/${parentFd}`, 'r+')

/** Stores everything twice, as a read can overlap with a write. */
export function postRenewal(board: number, epoch: number, untilMs: number): void {
  writeSync(board, Float64Array.of(epoch, untilMs, epoch, untilMs), 0, RENEWAL_BYTES, 0)
}

/** @returns the end of the lease of the writer with this epoch; 0 if the board does not show it */
export function readRenewal(board: number, epoch: number): number {
  const values = new Float64Array(4)
  readSync(board, values, 0, RENEWAL_BYTES, 0)
  const [first, untilMs = 0, second, again] = values
  return first === epoch && second === epoch && untilMs === again ? untilMs : 0
}
