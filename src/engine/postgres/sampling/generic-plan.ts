/**
 * Finds the generic plan of a normalised statement.
 *
 * The planner evaluates functions, and any user can write one and have a statement with it sampled. So the statement is planned
 * as its user, inside a `SECURITY DEFINER` function, where `SET ROLE` and `SET SESSION AUTHORIZATION` cannot lead back to the
 * superuser. The transaction is read-only by then, and is never committed.
 */
import { messageOf } from '../../../system/user-error.ts'
import type { PlanAnswer, PlanRequest, SamplingAddress } from '../../interface/session-sampling.ts'
import { CUT } from '../../sampling/normalized-statement.ts'
import { BOOTSTRAP_SUPERUSER } from '../plans/extension-session.ts'
import { type Query, withSession } from '../sql/session.ts'
import { lex } from '../wire/lexer.ts'

const ANSWER_MS_MAX = 5000
const LINES_MAX = 1000

/** `EXPLAIN (GENERIC_PLAN)` exists only from version 16 on. */
const FUNCTION = `
  CREATE FUNCTION pg_temp.generic_plan(statement text, path text) RETURNS SETOF text LANGUAGE plpgsql SECURITY DEFINER AS $$
  DECLARE
    arguments text;
  BEGIN
    PERFORM pg_catalog.set_config('search_path', path, true);
    EXECUTE pg_catalog.concat('PREPARE sampled AS ', statement);
    SELECT pg_catalog.string_agg('NULL', ',') INTO arguments
      FROM pg_catalog.pg_prepared_statements, pg_catalog.unnest(parameter_types);
    RETURN QUERY EXECUTE pg_catalog.format('EXPLAIN EXECUTE sampled %s', '(' || arguments || ')');
  END $$`

/** A read-only transaction does not prevent effects on other systems. No other session sees this change. */
const DISABLE_REMOTE_CALLS = `
  UPDATE pg_proc SET proacl = ARRAY[makeaclitem(${BOOTSTRAP_SUPERUSER}, proowner, 'EXECUTE', false)]
    WHERE oid IN (SELECT objid FROM pg_depend JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
      WHERE classid = 'pg_proc'::regclass AND deptype = 'e' AND extname IN ('dblink', 'aws_s3', 'aws_lambda'))`

/** The path with which the user's sessions begin. What a session has set later is unknown. */
const USER = `
  SELECT quote_ident(rolname) AS name, coalesce((
      SELECT substr(setting, length('search_path=') + 1) FROM pg_db_role_setting, unnest(setconfig) AS setting
      WHERE setrole IN (0, pg_roles.oid) AND starts_with(setting, 'search_path=')
        AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
      ORDER BY setrole DESC, setdatabase DESC LIMIT 1), '"$user", public') AS path
  FROM pg_roles WHERE rolname = $1 AND NOT rolsuper`

const PLANNED = /^[( ]*(?:select|insert|update|delete|merge|with|values|table)\b/i

/** Rewrites the places where the grammar allows a constant, but no parameter. */
export const withParameters = (text: string): string =>
  text
    .replaceAll(/\b(interval|date|time|timestamptz|timestamp(?: with(?:out)? time zone)?) (\$\d+)/gi, '$2::$1')
    .replaceAll(
      /\b(numeric|decimal|varchar|char|character|varying|timestamptz|timestamp) ?\(\$\d+(?:, ?\$\d+)?\)/gi,
      '$1',
    )

/** Parameters must be numbered without gaps. */
function renumbered(text: string): string {
  let count = 0
  return Array.from(lex(text, 'standard'), ({ kind, source }) => (kind === 'parameter' ? `$${++count}` : source)).join(
    '',
  )
}

async function explainAsUser(query: Query, { text, user }: PlanRequest): Promise<PlanAnswer> {
  const [role] = await query(USER, [user])
  if (role === undefined) return { problem: 'The statement has not run as a user that exists now.' }
  await query(`BEGIN; SET LOCAL statement_timeout = '3s'; SET LOCAL lock_timeout = '1s';
    SET LOCAL plan_cache_mode = force_generic_plan; ${DISABLE_REMOTE_CALLS}; ${FUNCTION};
    ALTER FUNCTION pg_temp.generic_plan OWNER TO ${role.name};
    SET LOCAL session_replication_role = origin; SET LOCAL transaction_read_only = on;
    SET LOCAL SESSION AUTHORIZATION ${role.name}`)
  const rows = await query(`SELECT line FROM pg_temp.generic_plan($1, $2) AS line LIMIT ${LINES_MAX}`, [
    renumbered(withParameters(text)),
    role.path,
  ])
  return { plan: rows.map(({ line }) => line).join('\n') }
}

/** Classes of SQLSTATE whose messages name only objects. Others may come from functions, and contain data. */
const HARMLESS_ERROR = /^(?:42|3D|3F|55P03|57014)/

export async function genericPlan({ runFolder, port }: SamplingAddress, request: PlanRequest): Promise<PlanAnswer> {
  const { text, database } = request
  if (text.endsWith(CUT))
    return { problem: 'Only the beginning of the statement is known: raise the parameter track_activity_query_size.' }
  if (!PLANNED.test(text) || text.includes(';'))
    return { problem: 'Only a single SELECT, INSERT, UPDATE, DELETE or MERGE has a plan.' }
  try {
    return await withSession({ folder: runFolder, port, database }, ANSWER_MS_MAX, (query) =>
      explainAsUser(query, request),
    )
  } catch (error) {
    const { code = '', severity } = error as { readonly code?: string; readonly severity?: string }
    if (severity === undefined) throw error
    const reason = HARMLESS_ERROR.test(code) ? messageOf(error) : `SQLSTATE ${code}`
    return { problem: `The statement cannot be planned without its session and its values: ${reason}.` }
  }
}
