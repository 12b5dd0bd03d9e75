/**
 * The states of an instance:
 *
 *     opening -> preparing -> starting -> available -> stopping -> stopped
 *                                ^          ^  |
 *                                |          |  +-> replacing     the file server, while the engine runs
 *                                |          +------+  |
 *                                +-recovering <-------+         the engine crashed
 *
 * An instance that upgrades its data to another major version becomes `upgraded` instead of `available`.
 *
 * Each of them can also be followed by `stopping`, `fenced` (another instance has opened the volume) or `failed`. Whether the
 * storage quorum answers is not a state: without a quorum, operations wait.
 */
import { messageOf } from '../../system/user-error.ts'

export type InstanceState =
  /** The volume is opened, which recovers its log and fences the previous writer, and its files are mounted. */
  | { readonly name: 'opening' }
  /** The engine is opened. A new volume gets a data directory. */
  | { readonly name: 'preparing' }
  /** The engine starts, which includes its crash recovery. */
  | { readonly name: 'starting' }
  | { readonly name: 'available'; readonly enginePid: number }
  /** The data has the new version. The engine accepts no clients, and the instance waits to be stopped. */
  | { readonly name: 'upgraded'; readonly enginePid: number }
  /** The old file server has ended and the next one does not serve yet. The engine and its clients wait. */
  | { readonly name: 'replacing'; readonly enginePid: number }
  /** The engine has ended and is about to be restarted. */
  | { readonly name: 'recovering'; readonly reason: string }
  | { readonly name: 'stopping' }
  | { readonly name: 'stopped' }
  | { readonly name: 'fenced' }
  /** `isTransient`: the cause is a timeout or a lost lease, so the next start may well succeed. */
  | { readonly name: 'failed'; readonly reason: string; readonly isTransient?: boolean }

export type InstanceStateName = InstanceState['name']

const ENDS: readonly InstanceStateName[] = ['fenced', 'failed']

const NEXT: Readonly<Record<InstanceStateName, readonly InstanceStateName[]>> = {
  opening: ['preparing', 'stopping', ...ENDS],
  preparing: ['starting', 'stopping', ...ENDS],
  starting: ['available', 'upgraded', 'recovering', 'stopping', ...ENDS],
  upgraded: ['stopping', ...ENDS],
  available: ['replacing', 'recovering', 'stopping', ...ENDS],
  replacing: ['available', 'recovering', 'stopping', ...ENDS],
  recovering: ['starting', 'stopping', ...ENDS],
  stopping: ['stopped', ...ENDS],
  stopped: [],
  fenced: [],
  failed: [],
}

export const isInstanceState = (name: string): name is InstanceStateName => Object.hasOwn(NEXT, name)

export const mayBecome = (from: InstanceStateName, to: InstanceStateName): boolean => NEXT[from].includes(to)

/** Whether a state is final: all processes of the instance have ended. */
export const isOver = (name: InstanceStateName): boolean => NEXT[name].length === 0

/** `waiting`: nothing has become durable for a while although writes are pending. Operations wait; none fails. */
export type StorageState = 'ok' | 'waiting'

/** Ends an operation because the state of the instance has changed. This is not reported as an error. */
export class Interrupted extends Error {}

/** Ends an instance for a reason that passes without the user. */
export class TransientFailure extends Error {}

/** Whether an error, or one of its causes, says only that something was too slow or out of reach. */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code, retryable } = error as { readonly code?: unknown; readonly retryable?: unknown }
  const passes = code === 'TimedOut' || (retryable === true && code !== 'DiskFull' && code !== 'KeyUnavailable')
  return passes || error instanceof TransientFailure || isTransient(error.cause)
}

export const failedBy = (error: unknown): InstanceState => ({
  name: 'failed',
  reason: messageOf(error),
  isTransient: isTransient(error),
})
