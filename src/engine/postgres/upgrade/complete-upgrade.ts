/** The part of an upgrade that needs a running server of the new release. Clients cannot connect yet. */
import { messageOf } from '../../../system/user-error.ts'
import { grantAdminOptions, grantMasterRoles } from '../roles/roles.ts'
import { type Query, type SessionAddress, withSession } from '../sql/session.ts'
import { AuroraSurface } from '../surface/aurora-surface.ts'
import { collectRoughStatistics } from './collect-statistics.ts'
import { restoreEventTriggers, restoreExtensionOwners } from './platform-objects.ts'
import { databaseNames } from './upgrade-check.ts'
import type { CarriedObjects } from './upgrade-data.ts'

const MS_MAX = 3_600_000

const OLD_EXTENSIONS = `
SELECT name, installed_version AS installed, default_version AS latest FROM pg_available_extensions
  WHERE installed_version <> default_version ORDER BY name`

/** Finds extensions that can be created again: those without tables, which could contain data. */
const REPLACEABLE = `
SELECT format('DROP EXTENSION %I', e.extname) AS drop,
    format('SET ROLE %I; CREATE EXTENSION %I SCHEMA %I; RESET ROLE', r.rolname, e.extname, n.nspname) AS create
  FROM pg_extension e JOIN pg_roles r ON r.oid = e.extowner JOIN pg_namespace n ON n.oid = e.extnamespace
  WHERE e.extname = $1 AND NOT EXISTS (
    SELECT FROM pg_depend d JOIN pg_class c ON c.oid = d.objid AND c.relkind IN ('r', 'p', 'S', 'm')
      WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_extension'::regclass AND d.refobjid = e.oid)`

/** Some extensions have no script for an update. They can be created again, unless other objects need them. */
async function updateExtension(query: Query, name: string): Promise<void> {
  try {
    await query(`ALTER EXTENSION "${name}" UPDATE`)
  } catch (error) {
    const [replaceable] = await query(REPLACEABLE, [name])
    if (replaceable === undefined) throw error
    // In one transaction.
    await query(`${replaceable.drop}; ${replaceable.create}`).catch(() => {
      throw error
    })
  }
}

/** An extension that cannot be updated keeps its version, as after `pg_upgrade` alone. */
async function updateExtensions(
  socket: SessionAddress,
  onError: (what: string, error: unknown) => void,
): Promise<void> {
  for (const database of await databaseNames(socket))
    await withSession({ ...socket, database }, MS_MAX, async (query) => {
      for (const { name, installed, latest } of await query(OLD_EXTENSIONS))
        try {
          await updateExtension(query, `${name}`)
        } catch (error) {
          const what = `the extension ${name} of the database ${database} stays at ${installed} instead of ${latest}`
          onError(what, messageOf(error))
        }
    })
}

/** @param onError logs what is left for users to do */
export async function completeUpgrade(
  socket: SessionAddress,
  master: string,
  { eventTriggers, extensions }: CarriedObjects,
  onError: (what: string, error: unknown) => void,
): Promise<void> {
  await withSession(socket, MS_MAX, async (query) => {
    await grantMasterRoles(query)
    await grantAdminOptions(query, master)
  })
  await new AuroraSurface(socket, onError).install()
  await updateExtensions(socket, onError)
  await restoreExtensionOwners(socket, extensions)
  await restoreEventTriggers(socket, eventTriggers)
  await collectRoughStatistics(socket)
}
