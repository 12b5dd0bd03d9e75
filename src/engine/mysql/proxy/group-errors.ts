/** The errors that clients of a multi-master cluster get instead of those of Group Replication. Pure. */
import { errorIn, errorPayload } from '../wire/messages.ts'

/** ER_TRANSACTION_ROLLBACK_DURING_COMMIT: the group has refused the commit. */
const REFUSED_COMMIT = 3101
/** ER_ERROR_DURING_COMMIT, with HA_ERR_LOCK_DEADLOCK: the applier has taken a lock of the transaction. */
const ERROR_DURING_COMMIT = 1180
/** ER_RUN_HOOK_ERROR: the transaction is too large, or the server is leaving its group. */
const FAILED_COMMIT = 3100
/** ER_OPTION_PREVENTS_STATEMENT */
const PREVENTED = 1290
/** ER_BEFORE_DML_VALIDATION_ERROR, whose reason is only in the server's log. */
const UNSUITABLE = 3098

/** @returns undefined for errors that are passed on */
export function groupErrorOf(payload: Buffer): 'conflict' | 'failed-commit' | 'paused' | 'unsuitable' | undefined {
  const { number, message = '' } = errorIn(payload) ?? {}
  if (number === REFUSED_COMMIT || (number === ERROR_DURING_COMMIT && /\b149\b/.test(message))) return 'conflict'
  if (number === FAILED_COMMIT) return 'failed-commit'
  if (number === PREVENTED && message.includes('read-only')) return 'paused'
  return number === UNSUITABLE ? 'unsuitable' : undefined
}

/** Drivers recognise it by its number, some by its text. */
const deadlock = (cause: string): Buffer =>
  errorPayload(1213, '40001', `Deadlock found when trying to get lock; try restarting transaction (${cause})`)

export const CONFLICT = deadlock('another writer has changed the same rows')
export const SCHEMA_CONFLICT = deadlock('another writer has changed the schema')

export const UNSUITABLE_WRITE = errorPayload(
  UNSUITABLE,
  'HY000',
  'A multi-master cluster cannot write this: tables need a primary key, InnoDB, and no foreign key with CASCADE, SET NULL or ' +
    'SET DEFAULT, and the isolation level must not be SERIALIZABLE. The error log says which applies',
)

/** ER_NOT_SUPPORTED_YET */
export const unsupported = (what: string): Buffer =>
  errorPayload(1235, '42000', `A multi-master cluster does not support ${what}`)

/** ER_LOCK_WAIT_TIMEOUT */
export const noDdlLock = (reason: string): Buffer =>
  errorPayload(1205, 'HY000', `Lock wait timeout exceeded; the schema was not changed, because ${reason}`)
