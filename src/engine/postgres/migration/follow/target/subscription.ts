/**
 * The subscription in a target database. Its comment holds the channel's state, which so survives a failover. A database without
 * published tables has a disabled one, which needs neither a slot nor a worker.
 */
import { EngineError } from '../../../../interface/engine-error.ts'
import type { Channel, LocalServer } from '../../../../interface/migration.ts'
import { literal } from '../../../sql/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import { type Baseline, type Fingerprint, readFingerprint } from '../catalog/fingerprint.ts'
import { channelName, slotName } from '../catalog/names.ts'
import { requireTables, type Table } from '../catalog/tables.ts'
import { connectionString } from './credentials.ts'
import {
  allowDdl,
  appliesAsSuperuser,
  checkSuperuserWrites,
  FIRST_APPLYING_AS_TABLE_OWNER,
  forbidDdl,
} from './superuser-writes.ts'
import { resume, type Suspended, suspend } from './suspended.ts'

export interface SubscriptionState {
  /** null: the database was outdated before it could follow. */
  readonly baseline: Baseline | null
  /** The target's own definitions when it began to follow. */
  readonly definitions: Fingerprint
  /** Whether an import has read `definitions` again after its last change. */
  readonly isSealed?: true
  readonly tables: number
  readonly suspended: Suspended
  readonly isAppliedAsSuperuser: boolean
}

export interface Subscription {
  readonly state: SubscriptionState
  /** The number of tables that still receive changes. */
  readonly tables: number
}

export interface SubscriptionStart {
  readonly baseline: Baseline | null
  /** The source's published tables. */
  readonly tables: readonly Table[]
  /** The LSN up to which the target has the source's commits; null: that of the slot. */
  readonly position: string | null
}

/** Users can create subscriptions with any name. */
export const OWN_SUBSCRIPTIONS = `(
  SELECT s.*, d.datname FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
    WHERE s.subname = $1 AND s.subowner = current_user::text::regrole) AS s`
const THIS_SUBSCRIPTION = `${OWN_SUBSCRIPTIONS} WHERE datname = current_database()`

/** `REFRESH PUBLICATION` would let the source choose the tables, including the superuser's, and cannot run in a transaction. */
const ADD_TABLES = `
INSERT INTO pg_subscription_rel (srsubid, srrelid, srsubstate) SELECT oid, unnest($2::oid[]), 'r' FROM ${THIS_SUBSCRIPTION}`
const SET_POSITION = `SELECT pg_replication_origin_advance('pg_' || oid::text, $2) FROM ${THIS_SUBSCRIPTION}`
const READ = `
SELECT obj_description(oid, 'pg_subscription')::json AS state,
  (SELECT count(*)::int FROM pg_subscription_rel WHERE srsubid = s.oid) AS tables FROM ${THIS_SUBSCRIPTION}`

export const findSubscription = async (target: Session, id: string): Promise<Subscription | undefined> =>
  (await target.query<Subscription>(READ, [channelName(id)]))[0]

export async function readSubscription(target: Session, id: string): Promise<Subscription> {
  const found = await findSubscription(target, id)
  if (found === undefined) throw new EngineError('WrongState', `database ${target.database} does not follow the source`)
  return found
}

export async function saveState(target: Session, id: string, state: SubscriptionState): Promise<void> {
  await target.query(`COMMENT ON SUBSCRIPTION ${channelName(id)} IS ${literal(JSON.stringify(state))}`)
}

export async function subscribe(
  server: LocalServer,
  target: Session,
  channel: Channel,
  { baseline, tables, position }: SubscriptionStart,
): Promise<void> {
  const { id } = channel
  const name = channelName(id)
  const isAppliedAsSuperuser = appliesAsSuperuser(target.major, tables)
  if (isAppliedAsSuperuser) await forbidDdl(target, id)
  await target.query('BEGIN')
  const pairs = await requireTables(tables, target)
  const suspended = await suspend(target)
  if (isAppliedAsSuperuser) await checkSuperuserWrites(target, pairs)
  const options = [
    'connect = false',
    `slot_name = ${tables.length === 0 ? 'NONE' : slotName(id, target.database)}`,
    // Without streaming, a worker has applied all commits before the LSN that it has received.
    ...(target.major >= FIRST_APPLYING_AS_TABLE_OWNER
      ? ['streaming = off', `run_as_owner = ${isAppliedAsSuperuser}`]
      : []),
  ]
  await target.query(`SET LOCAL log_min_messages = error;
    CREATE SUBSCRIPTION ${name} CONNECTION ${literal(connectionString(server, channel, target.database))}
      PUBLICATION ${name} WITH (${options.join(', ')})`)
  if (tables.length > 0) {
    await target.query(ADD_TABLES, [name, pairs.map(({ to }) => to.oid)])
    if (position !== null) await target.query(SET_POSITION, [name, position])
    await target.query(`ALTER SUBSCRIPTION ${name} ENABLE`)
  }
  const definitions = await readFingerprint(target, id)
  await saveState(target, id, { baseline, definitions, tables: tables.length, suspended, isAppliedAsSuperuser })
  await target.query('COMMIT')
}

/** Does not contact the source. */
export async function unsubscribe(target: Session, id: string): Promise<void> {
  const name = channelName(id)
  const found = await findSubscription(target, id)
  if (found !== undefined) {
    await target.query(`ALTER SUBSCRIPTION ${name} DISABLE`)
    await target.query(`BEGIN; ALTER SUBSCRIPTION ${name} SET (slot_name = NONE);
      COMMENT ON SUBSCRIPTION ${name} IS NULL; DROP SUBSCRIPTION ${name}`)
    await resume(target, found.state.suspended)
    await target.query('COMMIT')
  }
  await allowDdl(target, id)
}
