/** How far a reader is, and whether it can continue, from `SHOW REPLICA STATUS`. */
import type { Row } from '../sql/session.ts'
import { type GtidSet, includesAll, parseGtidSet } from './gtid-set.ts'

export interface ReplicaStatus {
  /** Whether changes arrive. */
  readonly streaming: boolean
  readonly received: GtidSet
  readonly applied: GtidSet
  /** Why it cannot continue. */
  readonly rebuildReason: string | null
}

/**
 * Errors after which the receiver does not try again: ER_SOURCE_FATAL_ERROR_READING_BINLOG (the writer no longer has the
 * binary log that is needed) as the server and the client number it, and ER_REPLICA_FATAL_ERROR.
 */
const FATAL_ERRORS = new Set(['1236', '13114', '1593', '13117'])

/** @param row undefined: it does not replicate yet */
export function readReplicaStatus(row: Row | undefined): ReplicaStatus {
  const text = (name: string): string => row?.[name] ?? ''
  const receiverStopped = text('Replica_IO_Running') === 'No' && FATAL_ERRORS.has(text('Last_IO_Errno'))
  const applierFailed = text('Replica_SQL_Running') === 'No' && !['', '0'].includes(text('Last_SQL_Errno'))
  const reason = receiverStopped ? text('Last_IO_Error') : applierFailed ? text('Last_SQL_Error') : null
  return {
    streaming: text('Replica_IO_Running') === 'Yes',
    received: parseGtidSet(text('Retrieved_Gtid_Set')),
    applied: parseGtidSet(text('Executed_Gtid_Set')),
    rebuildReason: reason === null ? null : `its replication has ended: ${reason.split('\n')[0]}`,
  }
}

/** The state between two answers. */
export interface LagState {
  readonly received: GtidSet
  readonly answeredAtMs: number
  /** When the reader last had applied everything that it knew of; undefined: never. */
  readonly completeAtMs: number | undefined
}

/** How long ago a reader had applied everything that it knew of: at most the time between two answers while it keeps up. */
export function lagOf(
  before: LagState | undefined,
  { streaming, received, applied }: ReplicaStatus,
  nowMs: number,
): { readonly lagMs: number | null; readonly state: LagState } {
  const isComplete = streaming && includesAll(applied, received)
  const hasCaughtUp = before !== undefined && streaming && includesAll(applied, before.received)
  const completeAtMs = isComplete
    ? nowMs
    : hasCaughtUp
      ? Math.max(before.answeredAtMs, before.completeAtMs ?? 0)
      : before?.completeAtMs
  const lagMs = completeAtMs === undefined ? null : nowMs - completeAtMs
  return { lagMs, state: { received, answeredAtMs: nowMs, completeAtMs } }
}
