/**
 * The role `admin`, the public schema `sys`, and the private schema `pg_dsql`. Tools skip schemas whose names begin with `pg_`.
 * No user has USAGE on it, so no user can name its objects.
 */
CREATE ROLE {{admin}} LOGIN CREATEROLE;
CREATE SCHEMA pg_dsql;
CREATE SCHEMA sys;
GRANT USAGE ON SCHEMA sys TO PUBLIC;

CREATE FUNCTION pg_dsql.limit_of(name text) RETURNS integer IMMUTABLE
  RETURN ({{limits}}::jsonb ->> name)::integer;

/** Raises an error of the table of rules. */
CREATE FUNCTION pg_dsql.raise_error(name text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  rule jsonb := {{errors}}::jsonb -> name;
BEGIN
  RAISE USING ERRCODE = rule ->> 'sqlState', MESSAGE = rule ->> 'message';
END $$;

CREATE FUNCTION pg_dsql.refuse(message text, reason text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  RAISE feature_not_supported USING MESSAGE = message, DETAIL = reason;
END $$;

CREATE VIEW pg_dsql.user_relations AS
  SELECT c.*, c.xmin AS changed_by FROM pg_class c JOIN pg_authid owner ON owner.oid = c.relowner WHERE NOT owner.rolsuper;

/** Counts the rows that this session has written. Only differences within a transaction have a meaning. */
CREATE FUNCTION pg_dsql.rows_written(relations regclass[]) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  relation oid;
  total bigint := 0;
BEGIN
  FOREACH relation IN ARRAY relations LOOP
    total := total + pg_stat_get_xact_tuples_inserted(relation) + pg_stat_get_xact_tuples_updated(relation)
      + pg_stat_get_xact_tuples_deleted(relation);
  END LOOP;
  RETURN total;
END $$;

/** Moves built-in functions into `pg_dsql`, with the prefix `local_`, so that others can take their names. */
CREATE PROCEDURE pg_dsql.replace_functions(VARIADIC names text[]) BEGIN ATOMIC
  UPDATE pg_proc SET pronamespace = 'pg_dsql'::regnamespace, proname = 'local_' || proname
    WHERE pronamespace = 'pg_catalog'::regnamespace AND proname = ANY (names);
END;

CALL pg_dsql.replace_functions('version');
CREATE FUNCTION pg_catalog.version() RETURNS text STABLE PARALLEL SAFE RETURN {{version}};
CREATE FUNCTION sys.dsql_major_version() RETURNS integer IMMUTABLE PARALLEL SAFE RETURN 1;
