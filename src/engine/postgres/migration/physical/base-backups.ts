/** PostgreSQL's physical backups as the source of an import. */
import { below, listNames } from '../../../../system/files/confined-files.ts'
import { messageOf } from '../../../../system/user-error.ts'
import type { Finding, SourceServer } from '../../../interface/migration.ts'
import { BackupRefusal } from '../../../migration/physical/backup-refusal.ts'
import type { PhysicalFormat } from '../../../migration/physical/physical-importer.ts'
import { installPostgres, type PostgresBinaries } from '../../installation/binaries.ts'
import { literal } from '../../sql/quoting.ts'
import { addPackagesFor, type InstalledExtension } from '../../upgrade/upgrade-check.ts'
import { selectVersion } from '../../versions/versions.ts'
import { type Session, withSource } from '../connection/sessions.ts'
import { copyBackup, isPhysicalBackup, LABEL, missingTablespace } from './backup-files.ts'
import { checkManifest } from './manifest-check.ts'
import { sourceOf, startServer } from './temporary-server.ts'

const DATABASES = 'SELECT datname AS name FROM pg_database WHERE datallowconn AND datconnlimit <> -2'
const TABLESPACES = "SELECT oid::text AS name FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')"
const PREPARED = 'SELECT gid AS name FROM pg_prepared_xacts WHERE database = current_database()'
const UNLOGGED = "SELECT oid::regclass::text AS name FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'"
const EXTENSIONS =
  'SELECT current_database() AS database, extname AS name, extowner::regrole::text AS owner FROM pg_extension'
/** The server needs the libraries of types to print their values. */
const UNREADABLE = `
SELECT DISTINCT extname AS name FROM pg_extension e
  JOIN pg_depend d ON d.refclassid = e.tableoid AND d.refobjid = e.oid
  JOIN pg_type t ON d.classid = t.tableoid AND d.objid = t.oid AND typtype = 'b' AND typelem = 0
  WHERE extname NOT IN (SELECT name FROM pg_available_extensions)`

const namesOf = async (session: Session, statement: string): Promise<string[]> =>
  (await session.query<{ name: string }>(statement)).map(({ name }) => name)

/** Makes all tables of a database readable. @returns notes on what it lacks */
async function prepareDatabase(
  session: Session,
  binaries: PostgresBinaries,
  isBaseBackup: boolean,
): Promise<Finding[]> {
  await addPackagesFor(await session.query<InstalledExtension>(EXTENSIONS), binaries)
  const unreadable = await namesOf(session, UNREADABLE)
  if (unreadable.length > 0)
    throw new BackupRefusal(
      `PostgreSQL ${binaries.version.name} lacks the extensions ${unreadable.join(', ')}, and cannot read their types`,
      'add a build that has them with borealis engine add, or import a running server',
    )
  const prepared = await namesOf(session, PREPARED)
  // Their locks could block the dump forever.
  for (const name of prepared) await session.query(`ROLLBACK PREPARED ${literal(name)}`)
  const unlogged = isBaseBackup ? await namesOf(session, UNLOGGED) : []
  const note = (what: string, names: readonly string[]): Finding[] =>
    names.length === 0 ? [] : [{ is: 'note', text: `database ${session.database}: ${what}: ${names.join(', ')}` }]
  return [
    ...note('prepared transactions are rolled back', prepared),
    ...note('unlogged tables are empty in a base backup', unlogged),
  ]
}

const inDatabase = <T>(
  source: SourceServer,
  database: string | null,
  use: (session: Session) => Promise<T>,
): Promise<T> =>
  withSource(source, database, use).catch((error: unknown) => {
    if (!messageOf(error).includes('locale is incompatible')) throw error
    throw new BackupRefusal(
      `the locale of the database ${database ?? source.database} is not available`,
      'import a running server, or a dump',
    )
  })

export const BASE_BACKUPS: PhysicalFormat = {
  name: 'PostgreSQL physical backup',
  dataParameters: ['shared_preload_libraries', 'cron.database_name'],
  serverNotes: /^(?:the copy takes|these parameters)/,
  recognizes: isPhysicalBackup,

  async serve(path, copy, use) {
    const { home, account } = copy.options
    const binaries = await installPostgres(home, selectVersion(`${await copyBackup(path, copy)}`), account)
    const findings = [...(await checkManifest(copy, binaries))]
    // A recovery removes the label, and creates the directories that it misses.
    const isBaseBackup = await copy.has(LABEL)
    const copied = await listNames(below(copy.data, 'pg_tblspc'))
    await using _server = await startServer(copy, binaries)
    const source = sourceOf(copy)
    const list = (statement: string) => inDatabase(source, null, (session) => namesOf(session, statement))
    for (const oid of await list(TABLESPACES)) if (!copied.includes(oid)) throw missingTablespace(oid)
    for (const database of await list(DATABASES))
      findings.push(
        ...(await inDatabase(source, database, (session) => prepareDatabase(session, binaries, isBaseBackup))),
      )
    return await use({ source, findings })
  },
}
