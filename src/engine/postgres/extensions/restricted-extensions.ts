/**
 * Statements for the scripts of extensions of which users only get a part, because the rest would give them the rights of a
 * superuser or the files of the machine. All can be repeated by an update of the extension.
 */

import { readSql } from '../../../system/files/sql-file.ts'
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
 * Leaves out `mysql_default_file`, the files for TLS, and `init_command`, which can be `LOAD DATA LOCAL`. The client library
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

export const takePglogicalSchema = (): string =>
  safeBlock(readSql(import.meta.dirname, 'pglogical-schema.sql'), '  grantee text;')

/** Lets the role use `pglogical` as a provider. */
export const sharePglogicalProvider = (): string =>
  safeBlock(readSql(import.meta.dirname, 'pglogical-provider.sql'), '  original record;\n  name text;') +
  block(`
    GRANT USAGE ON SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    GRANT SELECT ON ALL TABLES IN SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA pglogical TO ${MASTER_GROUP} WITH GRANT OPTION;
    REVOKE ALL ON FUNCTION pglogical.superuser_create_subscription FROM ${MASTER_GROUP} CASCADE;`)
