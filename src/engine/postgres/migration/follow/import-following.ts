/** The part of an import's first copy that lets the target follow afterwards. It needs no superuser on the source. */
import { messageOf } from '../../../../system/user-error.ts'
import { EngineError } from '../../../interface/engine-error.ts'
import type { Channel, Finding, LocalServer, SourceServer } from '../../../interface/migration.ts'
import { ensurePredefinedRoles } from '../../roles/predefined-roles.ts'
import { queryRow, type Session, withSource } from '../connection/sessions.ts'
import { mapDatabases } from './catalog/databases.ts'
import { type Baseline, readFingerprint } from './catalog/fingerprint.ts'
import { slotName } from './catalog/names.ts'
import { sourceSettings } from './catalog/settings.ts'
import { isReplicated, listTables } from './catalog/tables.ts'
import { checkDatabase, checkServer, note, problem, when } from './checks.ts'
import { withPair } from './data/session-pair.ts'
import { inCluster, inEachDatabase, stepDeadline } from './local-sessions.ts'
import { createPublication, dropPublication } from './source/publication.ts'
import { dropSlots } from './source/slots.ts'
import { startFollowing } from './start-following.ts'
import { workerSettings } from './target/apply-workers.ts'
import { writeCredentials } from './target/credentials.ts'
import { findSubscription, saveState } from './target/subscription.ts'
import { FIRST_APPLYING_AS_TABLE_OWNER } from './target/superuser-writes.ts'

const DEFAULTS: Readonly<Record<string, number>> = {
  max_logical_replication_workers: 4,
  max_worker_processes: 8,
  max_active_replication_origins: 10,
  max_replication_slots: 20,
}

/** Providers grant the privilege in different ways, so only a login can tell. */
const checkReplicationLogin = (source: SourceServer, signal: AbortSignal): Promise<Finding[]> =>
  withSource(source, null, async () => [], { signal, isReplication: true }).catch((error: unknown) => [
    problem(
      `The user cannot open a replication connection: ${messageOf(error)}.`,
      'Give the user the REPLICATION attribute (on RDS and Aurora: GRANT rds_replication), or use --no-follow.',
    ),
  ])

export async function checkFollowing(
  source: SourceServer,
  databases: readonly string[],
  targetMajor: number,
): Promise<Finding[]> {
  if (targetMajor < FIRST_APPLYING_AS_TABLE_OWNER)
    return [
      problem(
        `Following needs a target of PostgreSQL ${FIRST_APPLYING_AS_TABLE_OWNER} or later.`,
        'Choose a later version, or use --no-follow.',
      ),
    ]
  const signal = stepDeadline()
  const checks = await mapDatabases(databases, (name) =>
    withSource(source, name, (session) => checkDatabase(session, targetMajor, false), { signal }),
  )
  const slots = checks.filter(({ needsSlot }) => needsSlot).length
  return [
    ...when(/[\r\n]/.test(source.password), problem('The password contains a line break.', 'Change the password.')),
    ...(await checkReplicationLogin(source, signal)),
    ...(await withSource(source, null, (session) => checkServer(session, slots, false), { signal })),
    ...checks.flatMap(({ findings }) => findings),
    note(
      "Run no DDL on the source until the import is finished: it is not replicated. If a table's key is dropped, its updates fail until the import notices.",
    ),
  ]
}

/** Returns the parameters whose defaults are too low for this many databases. */
export const followingParameters = (databases: number, targetMajor: number): Record<string, string> =>
  Object.fromEntries(
    Object.entries(workerSettings(databases, targetMajor))
      .filter(([name, value]) => value > (DEFAULTS[name] ?? 0))
      .map(([name, value]) => [name, `${value}`]),
  )

async function publish(session: Session, id: string): Promise<{ baseline: Baseline; needsSlot: boolean }> {
  await dropSlots(session, id, session.database)
  await dropPublication(session, id)
  // With one snapshot, a table is either published or a change of the fingerprint.
  await session.query('BEGIN ISOLATION LEVEL REPEATABLE READ')
  const tables = (await listTables(session)).filter(isReplicated)
  if (tables.length > 0) await createPublication(session, id, tables)
  const definitions = await readFingerprint(session, id)
  await session.query('COMMIT')
  return { baseline: { definitions, views: [] }, needsSlot: tables.length > 0 }
}

/** Keeps a database's changes from a snapshot on, which is valid during `use`. Replaces what an earlier attempt has left. */
export async function withPublishedSnapshot<T>(
  { id, source }: Channel,
  database: string,
  signal: AbortSignal,
  use: (snapshot: string, baseline: Baseline) => Promise<T>,
): Promise<T> {
  const settings = await sourceSettings(source, database, signal)
  const { baseline, needsSlot } = await withSource(source, database, (session) => publish(session, id), { signal })
  const exportSnapshot = needsSlot
    ? `CREATE_REPLICATION_SLOT ${slotName(id, database)} LOGICAL pgoutput EXPORT_SNAPSHOT`
    : 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot() AS snapshot_name'
  const holdSnapshot = async (session: Session): Promise<T> => {
    const snapshot = `${(await queryRow(session, exportSnapshot)).snapshot_name}`
    if (!/^[0-9A-F]+(-[0-9A-F]+)+$/.test(snapshot))
      throw new EngineError('OperationFailed', 'the source exported no snapshot')
    return use(snapshot, { ...baseline, settings })
  }
  return withSource(source, database, holdSnapshot, { signal, isReplication: needsSlot })
}

/** Call this when the database is restored, with its owners. */
export async function subscribeImport(
  server: LocalServer,
  channel: Channel,
  database: string,
  baseline: Baseline,
  signal: AbortSignal,
): Promise<void> {
  await writeCredentials(server, channel, signal)
  await withPair({ server, channel, signal }, database, (pair) => startFollowing(pair, baseline, null))
}

/** Records the target's definitions when the copy is complete. Any later change is a user's. */
export async function sealImport(server: LocalServer, id: string): Promise<void> {
  // The instance would otherwise grant CONNECT to its pools later, if the source has revoked it from PUBLIC.
  await inCluster(server, ({ query }) => ensurePredefinedRoles(query))
  await inEachDatabase(server, async (target) => {
    const found = await findSubscription(target, id)
    if (found === undefined) return
    await saveState(target, id, { ...found.state, definitions: await readFingerprint(target, id), isSealed: true })
  })
}
