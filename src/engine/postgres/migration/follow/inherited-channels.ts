/** A clone or a restored cluster has the slots, logins and subscriptions of its original's channels, and must not keep them. */
import { literal } from '../../sql/quoting.ts'
import { queryRow, type Session } from '../connection/sessions.ts'
import { changedSince } from './catalog/fingerprint.ts'
import { CHANNEL_OBJECT, channelName, checkedId, slotName } from './catalog/names.ts'
import { skipUsedValues } from './data/used-values.ts'
import { inCluster, inEachDatabase, type LocalSocket } from './local-sessions.ts'
import { publishesTables, readBaseline } from './source/publication.ts'
import { slotProblem } from './source/slots.ts'
import { stopFollowing, stopLeading } from './teardown.ts'
import { UNREPLICATED } from './unreplicated.ts'

/** The position of a clone that cannot follow, because of DDL or a lost slot before it was made. */
export const NO_POSITION = 'none'
/** The position of a clone that has no commits since the slots were created. */
const SLOT_START = '0/0'

/**
 * The end of the last commit that has changed a published table. Unlike the end of the recovery, it stays the same when the clone
 * writes WAL of its own or restarts. A commit message has the highest LSN of its transaction.
 */
const LAST_COMMIT = `
SELECT coalesce(max(lsn), '${SLOT_START}') AS lsn FROM (
  SELECT max(lsn) AS lsn FROM pg_logical_slot_peek_binary_changes($1, NULL, NULL, 'proto_version', '1', 'publication_names', $2)
    GROUP BY xid HAVING bool_or(chr(get_byte(data, 0)) IN ('I', 'U', 'D', 'T'))) AS commits`

/** Only the superuser can change the settings of `template0`. */
const positionSetting = (id: string): string => `borealis.position_${checkedId(id)}`
const SAVED_POSITION = `
SELECT split_part(setting, '=', 2) AS position FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) AS setting
  WHERE datname = 'template0' AND setrole = 0 AND split_part(setting, '=', 1) = $1`

const LED = 'SELECT DISTINCT substring(slot_name::text FROM $1) AS id FROM pg_replication_slots WHERE slot_name ~ $1'
const FOLLOWED = 'SELECT DISTINCT substring(subname::text FROM $1) AS id FROM pg_subscription WHERE subname ~ $1'

async function databasePosition(session: Session, id: string): Promise<string> {
  const baseline = await readBaseline(session, id)
  if (baseline === undefined || (await changedSince(session, id, baseline.definitions)).length > 0) return NO_POSITION
  if (!(await publishesTables(session, id))) return SLOT_START
  if ((await slotProblem(session, id)) !== undefined) return NO_POSITION
  return `${(await queryRow(session, LAST_COMMIT, [slotName(id, session.database), channelName(id)])).lsn}`
}

const savePosition = (clone: LocalSocket, id: string): Promise<string> =>
  inCluster(clone, async (session) => {
    const [saved] = await session.query(SAVED_POSITION, [positionSetting(id)])
    if (saved !== undefined) return `${saved.position}`
    const positions = await inEachDatabase(clone, (each) => databasePosition(each, id))
    const position = positions.includes(NO_POSITION)
      ? NO_POSITION
      : `${(await queryRow(session, 'SELECT max(lsn) FROM unnest($1::pg_lsn[]) AS lsn', [positions])).max}`
    await session.query(`ALTER DATABASE template0 SET ${positionSetting(id)} = ${literal(position)}`)
    return position
  })

/** Replication delivers such a transaction when the original commits it. The clone's copy would block or double its rows. */
async function rollBackPrepared({ query }: Session): Promise<void> {
  for (const { gid } of await query('SELECT gid FROM pg_prepared_xacts WHERE database = current_database()'))
    await query(`ROLLBACK PREPARED ${literal(`${gid}`)}`)
}

export async function adopt(clone: LocalSocket, id: string): Promise<string> {
  const position = await savePosition(clone, id)
  await inEachDatabase(clone, rollBackPrepared)
  await stopLeading(clone, id)
  return position
}

/** Call this before clients can write the copy. @returns the replication into the copy that has stopped, for users */
export async function dropInheritedChannels(copy: LocalSocket): Promise<string[]> {
  const find = async (statement: string): Promise<string[]> =>
    (await inCluster(copy, ({ query }) => query(statement, [CHANNEL_OBJECT]))).map(({ id }) => `${id}`)
  for (const id of await find(LED)) {
    // A restore must not fail for a position that only a green cluster needs. `adopt` then finds none.
    await savePosition(copy, id).catch(() => {})
    await stopLeading(copy, id)
  }
  const followed = await find(FOLLOWED)
  for (const id of followed) {
    await inEachDatabase(copy, skipUsedValues)
    await stopFollowing(copy, id)
  }
  return followed.map(() => `an import or a blue/green deployment, before its final copy of ${UNREPLICATED}`)
}
