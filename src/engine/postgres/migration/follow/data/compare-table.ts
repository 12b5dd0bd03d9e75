/**
 * Compares the rows of a table. If clients write it meanwhile, both sides need snapshots with the same commits: a `SHARE` lock holds
 * its writers until the target has caught up, and is released before any row is read. Only one table is locked at a time.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode } from '../../../../../system/files/confined-files.ts'
import { EngineError } from '../../../../interface/engine-error.ts'
import { qualified } from '../../../sql/quoting.ts'
import { type Session, withSource } from '../../connection/sessions.ts'
import { displayName, listText, type Table } from '../catalog/tables.ts'
import { markWal } from '../source/slots.ts'
import { awaitApplied } from '../target/apply-workers.ts'
import { catchUp } from './catch-up.ts'
import { type SessionPair, withPair } from './session-pair.ts'
import { digestRows, KEEP_RAW_BYTES, readAllColumns } from './table-rows.ts'

/** Writers wait for at most the sum of these two. */
const LOCK_WAIT_MS_MAX = 400
const APPLY_WAIT_MS_MAX = 600
/** Writers get most of the time while a long transaction keeps the lock from being granted. */
const RETRY_MS = 2000
const ATTEMPTS_MAX = 60
/** A smaller table is first compared without a lock, which succeeds unless it is being written. */
const UNLOCKED_BYTES_MAX = 64 << 20
/** `lock_not_available` and `deadlock_detected` */
const LOCK_ERRORS = ['55P03', '40P01']

/** Autovacuum yields after `deadlock_timeout`. The server releases the lock if this process hangs. */
const LOCK_SETTINGS = `
SET lock_timeout = ${LOCK_WAIT_MS_MAX}; SET deadlock_timeout = 50; SET idle_in_transaction_session_timeout = '5s'`

const onBoth = ({ source, target }: SessionPair, statement: string): Promise<unknown> =>
  Promise.all([source.query(statement), target.query(statement)])

/** PostgreSQL 11 prints the last digits of floating-point numbers differently. */
export const prepareComparison = (pair: SessionPair): Promise<unknown> =>
  onBoth(pair, `${KEEP_RAW_BYTES}; SET extra_float_digits = ${pair.source.major < 12 ? 0 : 3}`)

/** Call this in a transaction on both sides, and roll both back. @returns a sentence if the table differs */
export async function compareRows({ source, target, channel }: SessionPair, table: Table): Promise<string[]> {
  const digest = async (session: Session, isCluster: boolean) =>
    digestRows(await readAllColumns(session, table, isCluster))
  const [from, to] = await Promise.all([digest(source, channel.isManaged), digest(target, true)])
  const name = displayName(source, table)
  if (from.rows !== to.rows) return [`Table ${name} has ${from.rows} rows on the source and ${to.rows} on the target.`]
  const computed = table.generated.length === 0 ? '' : `, which has computed ${listText(table.generated)} itself`
  return from.sum === to.sum ? [] : [`Table ${name} has different values on the source and the target${computed}.`]
}

async function compareUnlocked(pair: SessionPair, table: Table): Promise<string[]> {
  await onBoth(pair, 'BEGIN')
  const differences = await compareRows(pair, table)
  await onBoth(pair, 'ROLLBACK')
  return differences
}

/** Begins a transaction on both sides of `readers`. @returns false if writers would have had to wait too long */
async function takeEqualSnapshots(
  readers: SessionPair,
  control: SessionPair,
  locker: Session,
  table: Table,
): Promise<boolean> {
  // `LOCK` takes no snapshot. It keeps out `TRUNCATE`, which ignores snapshots.
  const lock = `LOCK ONLY ${qualified(table)} IN`
  await catchUp(control)
  await onBoth(readers, `BEGIN ISOLATION LEVEL REPEATABLE READ; ${lock} ACCESS SHARE MODE`)
  try {
    await locker.query(`BEGIN; ${lock} SHARE MODE`)
    const deadlineMs = performance.now() + APPLY_WAIT_MS_MAX
    const lsn = await markWal(control.source, true)
    if (!(await awaitApplied(control.target, control.channel.id, lsn, () => performance.now() < deadlineMs)))
      return false
    await onBoth(readers, 'SELECT')
    return true
  } catch (error) {
    if (LOCK_ERRORS.includes(errorCode(error) ?? '')) return false
    throw error
  } finally {
    // This fails if the lock was lost too early.
    await locker.query('ROLLBACK')
  }
}

async function compareLocked(
  readers: SessionPair,
  control: SessionPair,
  locker: Session,
  table: Table,
): Promise<string[]> {
  await locker.query(LOCK_SETTINGS)
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const isEqual = await takeEqualSnapshots(readers, control, locker, table)
    const differences = isEqual ? await compareRows(readers, table) : undefined
    await onBoth(readers, 'ROLLBACK')
    if (differences !== undefined) return differences
    await sleep(RETRY_MS, undefined, { signal: readers.signal })
  }
  throw new EngineError(
    'TimedOut',
    `table ${displayName(locker, table)} cannot be compared: long transactions write it, or the target lags`,
  )
}

/** @returns a sentence if the table differs */
export async function compareTable(pair: SessionPair, table: Table): Promise<string[]> {
  const { channel, signal, source } = pair
  if (!channel.isManaged) return compareUnlocked(pair, table)
  if (table.bytes <= UNLOCKED_BYTES_MAX && (await compareUnlocked(pair, table)).length === 0) return []
  return withPair(pair, source.database, (control) =>
    withSource(channel.source, source.database, (locker) => compareLocked(pair, control, locker, table), { signal }),
  )
}
