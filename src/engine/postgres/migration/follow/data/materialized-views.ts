/** Materialized views can be neither published nor written, so the target refreshes those that the source has refreshed. */
import { withWritingFunctions } from '../../../write-guard/guard-statements.ts'
import { type QualifiedName, qualified } from '../../connection/quoting.ts'
import type { Session } from '../../connection/sessions.ts'
import type { SessionPair } from './session-pair.ts'

export interface MaterializedView extends QualifiedName {
  /** Changes with each refresh, which updates the row in `pg_class` even if it is concurrent. */
  readonly stamp: string
  readonly isPopulated: boolean
  readonly isOfSuperuser: boolean
}

/** A view reads more relations, directly or not, than each view that it reads. So those come first. */
const VIEWS = `
WITH RECURSIVE reads (view, relation) AS (
  SELECT oid, oid FROM pg_class WHERE relkind = 'm'
  UNION
  SELECT view, d.refobjid FROM reads JOIN pg_rewrite r ON r.ev_class = relation
    JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_class'::regclass)
SELECT n.nspname AS schema, c.relname AS name, concat(c.oid, '/', c.xmin) AS stamp, c.relispopulated AS "isPopulated",
    o.rolsuper AS "isOfSuperuser"
  FROM (SELECT view, count(*) FROM reads GROUP BY view) AS counted JOIN pg_class c ON c.oid = view
    JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_roles o ON o.oid = c.relowner
  ORDER BY counted.count, c.oid`

/** `REFRESH` runs as the view's owner. The settings that its query may depend on are those of the database's clients. */
const CLIENT_SETTINGS = `
SET LOCAL row_security = on; SET LOCAL TimeZone TO DEFAULT; SET LOCAL DateStyle TO DEFAULT; SET LOCAL IntervalStyle TO DEFAULT;
SET LOCAL lc_monetary TO DEFAULT; SET LOCAL search_path = "$user", public`

export const listViews = (session: Session): Promise<MaterializedView[]> => session.query(VIEWS)

/**
 * @param views the source's, read before the target has caught up
 * @param current the stamps of the views that need no refresh
 */
export async function refreshViews(
  { target }: SessionPair,
  views: readonly MaterializedView[],
  current: readonly string[],
): Promise<void> {
  const stale = new Map(views.filter(({ stamp }) => !current.includes(stamp)).map((view) => [qualified(view), view]))
  if (stale.size === 0) return
  for (const own of await listViews(target)) {
    const view = stale.get(qualified(own))
    if (view === undefined || own.isOfSuperuser) continue
    const data = view.isPopulated ? 'DATA' : 'NO DATA'
    await target.query(
      withWritingFunctions(`${CLIENT_SETTINGS}; REFRESH MATERIALIZED VIEW ${qualified(own)} WITH ${data}`),
    )
  }
}
