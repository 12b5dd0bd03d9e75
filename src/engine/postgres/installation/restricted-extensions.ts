/**
 * Statements for the scripts of extensions of which users only get a part, because the rest would give them the rights of a
 * superuser or the files of the machine. All can be repeated by an update of the extension.
 */

import { block, grantObjects, safeBlock } from '../sql/extension-scripts.ts'
import { MASTER_GROUP } from '../sql/role-names.ts'

const PORT = String.raw`^(\d{1,4}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d{2}|655[0-2]\d|6553[0-5])$`

interface WrapperOptions {
  /** Options for which every value is harmless that the wrapper accepts, separated by white space. */
  readonly harmless: string
  /** Options with a regular expression for their values, and its meaning. */
  readonly restricted: Readonly<Record<string, readonly [pattern: string, meaning: string]>>
}

/**
 * Gives a foreign data wrapper to the role, with a validator that accepts only the listed options. The wrapper's own validator
 * comes first, as it explains unknown names. The body in SQL keeps its functions when the user renames their schema.
 */
function shareWrapper(wrapper: string, { harmless, restricted }: WrapperOptions): string {
  const rules = Object.entries({ ...restricted, port: [PORT, 'a number up to 65535'] }).map(
    ([name, [pattern, meaning]]) => `
    ELSIF option.option_name = '${name}' THEN
      CONTINUE WHEN option.option_value ~ '${pattern}';
      RAISE EXCEPTION 'option "${name}" must be ${meaning}' USING ERRCODE = 'fdw_invalid_attribute_value';`,
  )
  const check = `
DECLARE option record;
BEGIN
  FOR option IN SELECT * FROM pg_options_to_table(options) LOOP
    IF option.option_name = ANY ('{${harmless.split(/\s+/).join(',')}}') THEN CONTINUE;${rules.join('')}
    END IF;
    RAISE EXCEPTION 'option "%" is not allowed', option.option_name USING ERRCODE = 'insufficient_privilege',
      DETAIL = 'Options must not give access to files of the machine.';
  END LOOP;
END`
  const restrict = safeBlock(
    `
  SELECT extnamespace INTO schema FROM pg_extension WHERE extname = '${wrapper}';
  EXECUTE format('CREATE OR REPLACE FUNCTION %s.${wrapper}_check_options(options text[]) RETURNS void LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp AS %L', schema, $check$${check}$check$);
  EXECUTE format('CREATE OR REPLACE FUNCTION %1$s.${wrapper}_restricted_validator(text[], oid) RETURNS boolean
    BEGIN ATOMIC SELECT %1$s.${wrapper}_validator($1, $2); SELECT %1$s.${wrapper}_check_options($1); SELECT true; END', schema);
  -- PostgreSQL warns that existing options may become invalid.
  PERFORM set_config('client_min_messages', 'error', true);
  EXECUTE format('ALTER FOREIGN DATA WRAPPER ${wrapper} VALIDATOR %s.${wrapper}_restricted_validator', schema);`,
    '  schema pg_catalog.regnamespace;',
  )
  return restrict + grantObjects(wrapper, 'pg_foreign_data_wrapper')
}

/**
 * Without `mysql_default_file` and the files for TLS, and without `init_command`, which can be `LOAD DATA LOCAL`. The client library
 * takes `localhost` for a socket of the machine, and a host with `=` or `;` for a list of options.
 */
export const SHARE_MYSQL_WRAPPER = shareWrapper('mysql_fdw', {
  harmless: `character_set dbname fetch_size max_blob_size password reconnect secure_auth sql_mode ssl_cipher table_name
    truncatable use_remote_estimate username`,
  restricted: { host: ['^(?!localhost$)[A-Za-z0-9._:-]+$', 'a host name or an address, and not localhost'] },
})

export const SHARE_TDS_WRAPPER = shareWrapper('tds_fdw', {
  harmless: `character_set column_name database dbuse fdw_startup_cost fdw_tuple_cost language local_tuple_estimate
    match_column_names msg_handler password query row_estimate_method schema_name servername sqlserver_ansi_mode table
    table_name tds_version use_remote_estimate username`,
  restricted: {},
})

/**
 * The workers of `pglogical` are superusers, and find their tables by the name of the schema. PostgreSQL gives a schema to the user
 * who creates the extension, who could replace it by one with other tables.
 */
export const TAKE_PGLOGICAL_SCHEMA = safeBlock(
  `
  IF EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = 'pglogical'::regnamespace
      AND classid <> 'pg_extension'::regclass) THEN
    RAISE EXCEPTION 'the schema pglogical must be empty' USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  ALTER SCHEMA pglogical OWNER TO CURRENT_USER;
  FOR grantee IN
    SELECT DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
      FROM pg_namespace n, aclexplode(n.nspacl) a WHERE n.nspname = 'pglogical' AND a.grantee <> n.nspowner
  LOOP
    EXECUTE format('REVOKE ALL ON SCHEMA pglogical FROM %s CASCADE', grantee);
  END LOOP;`,
  '  grantee text;',
)

const CREATE_SUBSCRIPTION = `
BEGIN
  IF NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
    RAISE EXCEPTION 'pglogical can only be used as a provider' USING ERRCODE = 'feature_not_supported',
      DETAIL = 'Its subscriptions apply changes as a superuser.', HINT = 'Use CREATE SUBSCRIPTION.';
  END IF;
  RETURN pglogical.superuser_create_subscription(%s);
END`

/**
 * Lets the role use `pglogical` as a provider. A subscription runs triggers, expressions of indexes and statements from the provider
 * as a superuser, so users cannot create one: neither with the function, nor by writing its row as members of `pg_write_all_data`.
 * The library's own writes are not subject to row security.
 */
export const SHARE_PGLOGICAL_PROVIDER =
  safeBlock(
    `
  SELECT p.* INTO original FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
    WHERE p.pronamespace = 'pglogical'::regnamespace AND p.proname = 'create_subscription' AND l.lanname = 'c';
  IF FOUND THEN
    DROP FUNCTION IF EXISTS pglogical.superuser_create_subscription;
    ALTER FUNCTION pglogical.create_subscription RENAME TO superuser_create_subscription;
    EXECUTE format('CREATE FUNCTION pglogical.create_subscription(%s) RETURNS oid LANGUAGE plpgsql
      SET search_path = pg_catalog, pg_temp AS %L', pg_get_function_arguments(original.oid),
      format($create$${CREATE_SUBSCRIPTION}$create$, array_to_string(original.proargnames, ', ')));
  END IF;
  REVOKE ALL ON ALL FUNCTIONS IN SCHEMA pglogical FROM PUBLIC;
  FOR name IN SELECT relname FROM pg_class WHERE relnamespace = 'pglogical'::regnamespace AND relkind = 'r' AND NOT relrowsecurity
  LOOP
    EXECUTE format('ALTER TABLE pglogical.%I ENABLE ROW LEVEL SECURITY', name);
    EXECUTE format('CREATE POLICY borealis ON pglogical.%I FOR SELECT USING (true)', name);
  END LOOP;`,
    '  original record;\n  name text;',
  ) +
  block(`
    GRANT USAGE ON SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    GRANT SELECT ON ALL TABLES IN SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    REVOKE ALL ON FUNCTION pglogical.superuser_create_subscription FROM ${MASTER_GROUP} CASCADE;`)
