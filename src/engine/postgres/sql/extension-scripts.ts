/**
 * Statements that are added to the scripts of extensions, which PostgreSQL runs as a superuser when a user creates a trusted
 * extension. Privileges that a script grants are not included in dumps. Engines without Aurora's roles, such as those of tests,
 * run the scripts as well.
 */

const ROLE = 'rds_superuser'

/**
 * The user chooses the schema that comes first in `search_path`, so it must not be there while these statements run.
 * @param body of a block in PL/pgSQL
 */
export const safeBlock = (body: string, declarations = ''): string => `
DO $borealis$
DECLARE
  path text := pg_catalog.current_setting('search_path');
${declarations}
BEGIN
  PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
${body}
  PERFORM pg_catalog.set_config('search_path', path, true);
END
$borealis$;
`

/** Wraps statements that need Aurora's roles. */
export const block = (body: string, declarations = ''): string =>
  safeBlock(
    `
  IF to_regrole('${ROLE}') IS NOT NULL THEN
${body}
  END IF;`,
    declarations,
  )

const OBJECTS = `
      FROM pg_depend d, pg_identify_object(d.classid, d.objid, 0) i
      WHERE d.refclassid = 'pg_extension'::regclass AND d.deptype = 'e'
        AND d.refobjid = (SELECT oid FROM pg_extension WHERE extname = '$EXTENSION')`

const objectsOf = (extension: string): string => OBJECTS.replace('$EXTENSION', extension)

/** @param catalog of the objects */
export const grantObjects = (extension: string, catalog: 'pg_proc' | 'pg_foreign_data_wrapper'): string =>
  block(
    `
    FOR object IN
      SELECT replace(i.type, '-', ' ') AS kind, i.identity ${objectsOf(extension)}
        AND d.classid = '${catalog}'::regclass
    LOOP
      EXECUTE format('GRANT ALL ON %s %s TO ${ROLE} WITH GRANT OPTION', object.kind, object.identity);
    END LOOP;`,
    '  object record;',
  )

/**
 * Makes the role the owner of the extension's schemas and tables, whose content users change.
 * @param hasFunctions functions that run with the rights of their owner must not have those of a superuser when they use the tables
 */
export const giveTables = (extension: string, hasFunctions = false): string =>
  block(
    `
    FOR object IN
      SELECT i.type AS kind, i.identity ${objectsOf(extension)}
        AND i.type IN ('schema', 'table', 'view'${hasFunctions ? ", 'function'" : ''})
    LOOP
      EXECUTE format('ALTER %s %s OWNER TO ${ROLE}', object.kind, object.identity);
    END LOOP;`,
    '  object record;',
  )

/**
 * A trigger writes the changes of a table that `pg_repack` copies into a table of the user who runs it. The trigger has the rights
 * of the role instead of a superuser's, so the role needs access to these tables.
 */
export const SHARE_REPACK_TABLES =
  giveTables('pg_repack', true) +
  block(`
    EXECUTE format('ALTER DEFAULT PRIVILEGES FOR ROLE %I IN SCHEMA repack GRANT INSERT ON TABLES TO ${ROLE}', session_user);
    EXECUTE format('ALTER DEFAULT PRIVILEGES FOR ROLE %I IN SCHEMA repack GRANT USAGE ON SEQUENCES TO ${ROLE}', session_user);`)

/** PostgreSQL lets the owner of a database create any trusted extension, but these scripts were written for superusers. */
export const REQUIRE_MEMBERSHIP = block(`
    IF NOT pg_has_role(session_user, '${ROLE}', 'MEMBER') THEN
      RAISE EXCEPTION 'permission denied to create this extension'
        USING ERRCODE = 'insufficient_privilege', HINT = 'Must be a member of ${ROLE}.';
    END IF;`)

/**
 * Jobs of `pg_cron` are rows of its tables, which it writes with the rights of the user who created the extension. A job must not
 * run as a superuser.
 */
export const SHARE_CRON_TABLES = block(
  `
    GRANT USAGE ON SCHEMA cron TO ${ROLE} WITH GRANT OPTION;
    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA cron TO ${ROLE} WITH GRANT OPTION;
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA cron TO ${ROLE};
    GRANT USAGE ON ALL SEQUENCES IN SCHEMA cron TO ${ROLE};
    FOREACH name IN ARRAY ARRAY['job', 'job_run_details'] LOOP
      EXECUTE format('DROP POLICY IF EXISTS borealis ON cron.%I', name);
      EXECUTE format('CREATE POLICY borealis ON cron.%I TO ${ROLE}
        USING (NOT EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.rolname OPERATOR(pg_catalog.=) username AND r.rolsuper))', name);
    END LOOP;`,
  '  name text;',
)

/** The folder next to the configuration file through which a script requests packages (`package-requests.ts`). */
export const PACKAGE_REQUESTS = 'packages'
/** Enough for a slow connection. */
const INSTALLATION_MINUTES_MAX = 20

/** Has a package installed, which contains the libraries that the rest of the script loads. */
export const requestPackage = (name: string): string =>
  safeBlock(
    `
  EXECUTE format('COPY (SELECT %L) TO %L', '${name}', file || '.request');
  WHILE answer IS NULL LOOP
    IF clock_timestamp() > late THEN
      RAISE EXCEPTION 'the packages of this extension were not installed within ${INSTALLATION_MINUTES_MAX} minutes';
    END IF;
    PERFORM pg_sleep(0.05);
    answer := pg_read_file(file || '.answer', 0, 65536, true);
  END LOOP;
  IF answer <> '' THEN RAISE EXCEPTION '%', answer; END IF;`,
    `  file text := pg_catalog.regexp_replace(pg_catalog.current_setting('config_file'), '[^/]*$', '${PACKAGE_REQUESTS}/')
    OPERATOR(pg_catalog.||) pg_catalog.gen_random_uuid()::pg_catalog.text;
  late timestamptz := pg_catalog.clock_timestamp() OPERATOR(pg_catalog.+) '${INSTALLATION_MINUTES_MAX} minutes'::pg_catalog.interval;
  answer text;`,
  )
