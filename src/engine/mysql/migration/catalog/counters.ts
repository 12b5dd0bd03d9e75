/** `AUTO_INCREMENT` counters. Rollbacks, `INSERT IGNORE` and upserts use up ids without a trace in the binary log. */
import { EngineError } from '../../../interface/engine-error.ts'
import { type Session, unlessError } from '../connection/session.ts'
import { keepingDefaults } from './exact-columns.ts'
import { type ObjectName, ofUsers, quotedName, shownName } from './tables.ts'

/** Readers of the table queue behind the request, and the clients of a switchover wait. */
const LOCK_WAIT_SECONDS = 10
/** ER_LOCK_WAIT_TIMEOUT */
const LOCK_WAIT_TIMEOUT = 1205

export interface Counter extends ObjectName {
  readonly next: bigint
}

export async function readCounters({ query }: Session): Promise<Counter[]> {
  const rows = await query(`SELECT table_schema AS db, table_name AS name, auto_increment AS next
    FROM information_schema.tables WHERE ${ofUsers('table_schema')} AND table_type = 'BASE TABLE'`)
  return rows.map(({ db, name, next }) => ({ db: `${db}`, name: `${name}`, next: BigInt(next ?? 0) }))
}

/** Makes the target skip the ids that the source has used. */
export async function advanceCounters(target: Session, ofSource: readonly Counter[]): Promise<void> {
  const found = new Map((await readCounters(target)).map((each) => [quotedName(each), each.next]))
  await target.run(`SET lock_wait_timeout = ${LOCK_WAIT_SECONDS}, old_alter_table = 0`)
  for (const counter of ofSource) {
    const name = quotedName(counter)
    if (counter.next <= 1n || counter.next <= (found.get(name) ?? found.get(name.toLowerCase()) ?? counter.next))
      continue
    const alter = `ALTER TABLE ${name} AUTO_INCREMENT = ${counter.next}${await keepingDefaults(target, counter)}`
    if (await unlessError([LOCK_WAIT_TIMEOUT], target.query(alter))) continue
    throw new EngineError(
      'OperationFailed',
      `AUTO_INCREMENT of ${shownName(counter)} cannot be set: end the transaction that has read the table on the read-only cluster`,
    )
  }
  await target.run('SET lock_wait_timeout = DEFAULT')
}
