/** The errors with which an instance ends when its file server has. */
import type { Death } from '../../fuse/descriptor-keeper.ts'
import { TransientFailure } from '../messages/instance-state.ts'

export const reportedFailure = (message: { readonly failed: string; readonly isTransient?: boolean }): Error =>
  message.isTransient ? new TransientFailure(message.failed) : new Error(message.failed)

/** The kernel kills a file server whose lease has ended. */
export function silentFailure({ status, signal }: Death): Error {
  const failed = `the file server ${signal === null ? `ended with status ${status}` : `was killed by ${signal}`}`
  return reportedFailure({ failed, isTransient: signal === 'SIGKILL' })
}

/** @param cause the last error of the file server, if it has reported one */
export const lostMount = (cause: Error | undefined): Error =>
  new Error(`the files of the instance are no longer served: ${cause?.message ?? 'they were unmounted'}`, { cause })
