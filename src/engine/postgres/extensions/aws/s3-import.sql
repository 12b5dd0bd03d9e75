/**
 * `aws_s3.table_import_from_s3`, which has the effect of COPY by the user.
 *
 * COPY from a file needs the right to read all files of the host, and would pass it on to triggers, defaults and the checks of domains.
 * So the superuser defines a foreign table of `file_fdw` for this one file, and the user inserts from it. That wrapper runs the code
 * of COPY: the same parser, the same input functions with the modifiers of the columns, and the same errors.
 *
 * Each import has a schema, so that the foreign table can have the name of the target, which errors show. It exists only within
 * the transaction, and has a sequence `pg_row`: the number of the row being inserted, or 0 before and after the rows.
 *
 * Functions that run as the superuser never read the foreign table, and never parse an expression of a user. ANALYZE reads it as its
 * owner, which runs the checks of domains, so it belongs to a role without privileges that has the name of the schema.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_file_handler() RETURNS fdw_handler
  LANGUAGE c STRICT AS '$libdir/file_fdw', 'file_fdw_handler';

/** Keeps the owner of a foreign table from naming another file. */
CREATE OR REPLACE FUNCTION aws_s3.borealis_file_validator(text[], oid) RETURNS void
  LANGUAGE c STRICT AS '$libdir/file_fdw', 'file_fdw_validator';

/** Only the superuser can use this server. */
DO $borealis$
BEGIN
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_foreign_data_wrapper WHERE fdwname OPERATOR(pg_catalog.=) 'borealis_s3_import') THEN
    CREATE FOREIGN DATA WRAPPER borealis_s3_import HANDLER aws_s3.borealis_file_handler VALIDATOR aws_s3.borealis_file_validator;
    CREATE SERVER borealis_s3_import FOREIGN DATA WRAPPER borealis_s3_import;
  END IF;
END
$borealis$;

CREATE OR REPLACE FUNCTION aws_s3.borealis_import_schema(id uuid) RETURNS text
  LANGUAGE sql {{definerSettings}} AS $borealis$SELECT 'borealis_s3_' || replace(id::text, '-', '')$borealis$;

CREATE OR REPLACE FUNCTION aws_s3.borealis_import_file(id uuid) RETURNS text
  LANGUAGE sql {{definerSettings}} AS $borealis$
  SELECT regexp_replace(current_setting('config_file'), '[^/]*$', '{{transferFolder}}/') || id
$borealis$;

/**
 * Runs COPY on a table with the name and columns of the target, whose types accept everything. This reports invalid options and
 * columns in COPY's words, and finds the line of a row. It runs with the privileges of its caller.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_dry_run(id uuid, target regclass, names text[], options text, condition text) RETURNS void
  LANGUAGE plpgsql {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
DECLARE
  relation text := format('%I.%I', aws_s3.borealis_import_schema(id), (SELECT relname FROM pg_class WHERE oid = target));
  type text := CASE WHEN EXISTS (SELECT FROM aws_s3.borealis_parse_options(options) WHERE (name, value) = ('format', 'binary'))
    THEN 'bytea' ELSE 'text' END;
BEGIN
  EXECUTE format('CREATE TABLE %s (%s)', relation,
    (SELECT string_agg(format('%I %s %s', attname, type,
        CASE attgenerated WHEN '' THEN 'DEFAULT ''''' ELSE 'GENERATED ALWAYS AS ('''') STORED' END), ', ' ORDER BY attnum)
      FROM pg_attribute WHERE attrelid = target AND attnum > 0 AND NOT attisdropped));
  EXECUTE format('COPY %s (%s) FROM %L%s WHERE %s', relation, (SELECT string_agg(quote_ident(n), ', ') FROM unnest(names) n),
    aws_s3.borealis_import_file(id), aws_s3.borealis_option_clause(options, '{where,freeze}'), condition);
END
$borealis$;

/**
 * Fetches the object, and lets `reader` read it through the foreign table.
 *
 * - `file_fdw` has no ON_ERROR before PostgreSQL 18, and would not count skipped rows. So with that option the columns are text,
 *   and rows are converted later to the type `pg_values`.
 * - `defaults` names a function for each column, or NULL. They only run when the foreign table is read.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_begin_import(target regclass, names text[], defaults regprocedure[], options text,
    is_text boolean, reader name, object jsonb, OUT id uuid, OUT byte_count bigint)
  LANGUAGE plpgsql SECURITY DEFINER {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
DECLARE
  schema text;
  relation text;
BEGIN
  id := gen_random_uuid();
  schema := aws_s3.borealis_import_schema(id);
  relation := format('%I.%I', schema, (SELECT relname FROM pg_class WHERE oid = target));
  EXECUTE format('CREATE SCHEMA %I', schema);
  BEGIN
    PERFORM aws_s3.borealis_dry_run(id, target, names, options, 'false');
  EXCEPTION WHEN undefined_file THEN
    -- COPY has accepted everything else.
  END;
  byte_count := borealis_call(id, 's3-import', object) ->> 'bytes';
  EXECUTE (
    WITH option AS MATERIALIZED (SELECT * FROM aws_s3.borealis_parse_options(options))
    SELECT format('CREATE TYPE %I.pg_values AS (%s); CREATE FOREIGN TABLE %s (%s) SERVER borealis_s3_import OPTIONS (filename %L%s)',
      schema, string_agg(format('%I %s', n.name, type), ', ' ORDER BY i),
      relation, string_agg(concat_ws(' ', quote_ident(n.name), CASE WHEN is_text THEN 'text' ELSE type END,
        (SELECT 'OPTIONS (' || string_agg(o.name || ' ''true''', ', ') || ')' FROM option o
          WHERE o.name IN ('force_null', 'force_not_null') AND (o.value = '*' OR n.name = ANY (o.columns))),
        'DEFAULT ' || defaults[i]), ', ' ORDER BY i),
      aws_s3.borealis_import_file(id),
      (SELECT string_agg(format(', %I %L', o.name, o.value), '') FROM option o
        WHERE o.name IN ('format', 'header', 'delimiter', 'null', 'default', 'quote', 'escape', 'encoding')))
    FROM unnest(names) WITH ORDINALITY AS n (name, i)
      JOIN pg_attribute a ON a.attrelid = target AND a.attname = n.name, format_type(a.atttypid, a.atttypmod) AS type);
  EXECUTE format('CREATE ROLE %1$I; ALTER FOREIGN TABLE %2$s OWNER TO %1$I', schema, relation);
  EXECUTE format('CREATE SEQUENCE %1$I.pg_row MINVALUE 0 CACHE 1000000; GRANT USAGE ON SCHEMA %1$I TO %2$I;
    GRANT USAGE, UPDATE ON SEQUENCE %1$I.pg_row TO %2$I; GRANT SELECT ON %3$s TO %2$I', schema, reader, relation);
END
$borealis$;

/**
 * Removes the schema and empties the file. With `failure`, the fields of an error in row `failed_row`, it raises that error from
 * within a COPY of the file, which adds the line to it. It returns if the file is gone, as it is after a long import.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_end_import(id uuid, target regclass, names text[], options text,
    failed_row bigint DEFAULT NULL, failure jsonb DEFAULT NULL) RETURNS void
  LANGUAGE plpgsql SECURITY DEFINER {{definerSettings}} SET standard_conforming_strings = on SET client_min_messages = warning AS $borealis$
DECLARE
  schema text := aws_s3.borealis_import_schema(id);
  empty_file text := format('COPY (SELECT WHERE false) TO %L', aws_s3.borealis_import_file(id));
BEGIN
  IF NOT EXISTS (SELECT FROM pg_class WHERE oid = to_regclass(schema || '.pg_row') AND relowner = to_regrole(current_user)) THEN
    RAISE EXCEPTION 'call aws_s3.table_import_from_s3 instead' USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  EXECUTE format('DROP SCHEMA %1$I CASCADE; DROP ROLE %1$I', schema);
  IF failure IS NOT NULL AND (pg_stat_file(aws_s3.borealis_import_file(id), true)).size > 0 THEN
    BEGIN
      EXECUTE format('CREATE SCHEMA %1$I; CREATE SEQUENCE %1$I.pg_row CACHE 1000000;
        CREATE FUNCTION %1$I.fail() RETURNS boolean LANGUAGE plpgsql AS %2$L', schema,
        (SELECT format('BEGIN RAISE EXCEPTION USING %s; END', string_agg(format('%s = %L', key, value), ', '))
          FROM jsonb_each_text(failure)
          WHERE key IN ('errcode', 'message', 'detail', 'hint', 'column', 'constraint', 'datatype', 'table', 'schema') AND value <> ''));
      PERFORM aws_s3.borealis_dry_run(id, target, names, options,
        format('CASE WHEN nextval(%L) = %s THEN %I.fail() END', schema || '.pg_row', failed_row, schema));
    EXCEPTION WHEN query_canceled OR assert_failure OR OTHERS THEN
      EXECUTE empty_file;
      RAISE;
    END;
    EXECUTE format('DROP SCHEMA %I CASCADE', schema);
  END IF;
  EXECUTE empty_file;
END
$borealis$;

/** Counts a row that ON_ERROR skips, in a setting of the transaction. Returns false. */
CREATE OR REPLACE FUNCTION aws_s3.borealis_skip_row(counter text, reject_limit bigint, notice text) RETURNS boolean
  LANGUAGE plpgsql {{definerSettings}} AS $borealis$
BEGIN
  IF notice IS NOT NULL THEN RAISE NOTICE '%', notice; END IF;
  IF set_config(counter, (current_setting(counter)::bigint + 1)::text, true)::bigint > reject_limit THEN
    RAISE EXCEPTION 'skipped more than REJECT_LIMIT (%) rows due to data type incompatibility', reject_limit
      USING ERRCODE = 'invalid_text_representation';
  END IF;
  RETURN false;
END
$borealis$;

/** Wraps the default of each column in a temporary function of the user, for the option DEFAULT. NULL: the column has none. */
CREATE OR REPLACE FUNCTION aws_s3.borealis_default_functions(target regclass, names text[]) RETURNS regprocedure[]
  LANGUAGE plpgsql AS $borealis$
DECLARE
  result regprocedure[] := '{}';
  each record;
  signature text;
BEGIN
  FOR each IN
    SELECT pg_catalog.format_type(a.atttypid, -1) AS type, CASE
        WHEN a.attidentity <> '' THEN
          pg_catalog.format('pg_catalog.nextval(%L)', pg_catalog.pg_get_serial_sequence(target::text, a.attname))
        WHEN a.attgenerated = '' THEN
          coalesce(pg_catalog.pg_get_expr(d.adbin, d.adrelid), pg_catalog.pg_get_expr(t.typdefaultbin, 0)) END AS expression
      FROM pg_catalog.unnest(names) WITH ORDINALITY AS n (name, i)
        LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = target AND a.attname = n.name
        LEFT JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
        LEFT JOIN pg_catalog.pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
      ORDER BY i
  LOOP
    signature := NULL;
    IF each.expression IS NOT NULL THEN
      signature := pg_catalog.format('pg_temp.%I()', pg_catalog.gen_random_uuid());
      EXECUTE pg_catalog.format('CREATE FUNCTION %s RETURNS %s LANGUAGE sql RETURN %s', signature, each.type, each.expression);
    END IF;
    result := pg_catalog.array_append(result, signature::regprocedure);
  END LOOP;
  RETURN result;
END
$borealis$;

/**
 * Returns the statement that inserts the rows. `OFFSET 0` keeps the steps in order, and the second part of the union resets
 * `pg_row` before AFTER triggers and foreign keys run, whose errors have no line.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_import_statement(id uuid, target regclass, names text[], given jsonb) RETURNS text
  LANGUAGE plpgsql {{definerSettings}} AS $borealis$
DECLARE
  schema text := aws_s3.borealis_import_schema(id);
  counter text := schema || '.pg_row';
  relation record;
  list text := (SELECT string_agg(quote_ident(n), ', ') FROM unnest(names) n);
  rows text;
BEGIN
  SELECT relname, relnamespace::regnamespace AS namespace INTO relation FROM pg_class WHERE oid = target;
  rows := format('SELECT * FROM %I.%I WHERE pg_catalog.nextval(%L) > 0 OFFSET 0', schema, relation.relname, counter);
  IF lower(given ->> 'on_error') = 'ignore' THEN
    rows := format('SELECT (v).* FROM (SELECT line::%1$s AS v FROM (SELECT ROW(%2$s)::pg_catalog.text AS line FROM (%3$s) r OFFSET 0) l
      WHERE CASE WHEN pg_catalog.pg_input_is_valid(line, %1$L) THEN true ELSE aws_s3.borealis_skip_row(%4$L, %5$L, %6$s) END OFFSET 0) c',
      schema || '.pg_values', list, rows, schema || '.skipped', given ->> 'reject_limit',
      CASE WHEN lower(given ->> 'log_verbosity') = 'verbose' THEN format(
        'pg_catalog.format(%L, pg_catalog.currval(%L), (pg_catalog.pg_input_error_info(line, %L)).message)',
        'skipping row %s due to data type incompatibility: %s', counter, schema || '.pg_values') ELSE 'NULL' END);
  END IF;
  RETURN format(E'INSERT INTO %s.%I (%s) OVERRIDING SYSTEM VALUE SELECT * FROM (%s) AS %2$I WHERE (%5$s\n)
    UNION ALL SELECT * FROM (%4$s) r WHERE (SELECT pg_catalog.setval(%6$L, 0) > 0)',
    relation.namespace, relation.relname, list, rows, rtrim(coalesce(given ->> 'where', 'true'), E'; \t\r\n'), counter);
END
$borealis$;

CREATE OR REPLACE FUNCTION aws_s3.table_import_from_s3(table_name text, column_list text, options text, bucket text, file_path text,
    region text, access_key text DEFAULT NULL, secret_key text DEFAULT NULL, session_token text DEFAULT NULL)
  RETURNS text LANGUAGE plpgsql AS $borealis$
DECLARE
  target regclass := table_name::regclass;
  relation pg_catalog.pg_class := (SELECT c FROM pg_catalog.pg_class c WHERE c.oid = target);
  given jsonb := (SELECT pg_catalog.jsonb_object_agg(o.name, o.value) FROM aws_s3.borealis_parse_options(options) o);
  names text[];
  defaults regprocedure[] := '{}';
  wrapper regprocedure;
  import record;
  schema text;
  row_count bigint;
  skipped bigint;
  e_code text; e_message text; e_detail text; e_hint text; e_context text;
  e_column text; e_constraint text; e_datatype text; e_table text; e_schema text;
BEGIN
  IF relation.relkind <> 'v' AND EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_class = target AND ev_type = '3' AND ev_enabled <> 'D') THEN
    RAISE EXCEPTION 'cannot import into "%", which has a rule for INSERT', relation.relname USING ERRCODE = 'feature_not_supported',
      DETAIL = 'COPY ignores rules, but an import would apply them.', HINT = 'Use ALTER TABLE ... DISABLE RULE during the import.';
  END IF;
  IF column_list ~ '\S' THEN
    -- Commas in quotes do not separate names.
    SELECT array_agg((parse_ident(name))[1]::name::text) INTO names
      FROM regexp_split_to_table(column_list, ',(?=(?:[^"]*"[^"]*")*[^"]*$)') AS name;
  ELSE
    SELECT array_agg(a.attname::text ORDER BY a.attnum) INTO names FROM pg_catalog.pg_attribute a
      WHERE a.attrelid = target AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '';
  END IF;
  IF given ? 'default' THEN defaults := aws_s3.borealis_default_functions(target, names); END IF;
  SELECT * INTO import FROM aws_s3.borealis_begin_import(target, names, defaults, options,
    lower(given ->> 'on_error') = 'ignore', current_user, jsonb_build_object('bucket', bucket, 'key', file_path, 'region', region,
      'accessKey', access_key, 'secretKey', secret_key, 'sessionToken', session_token));
  schema := aws_s3.borealis_import_schema(import.id);
  PERFORM setval(schema || '.pg_row', 0), set_config(schema || '.skipped', '0', true);
  BEGIN
    EXECUTE aws_s3.borealis_import_statement(import.id, target, names, given);
    GET DIAGNOSTICS row_count = ROW_COUNT;
  EXCEPTION
    WHEN query_canceled THEN
      PERFORM aws_s3.borealis_end_import(import.id, target, names, options);
      RAISE;
    WHEN assert_failure OR OTHERS THEN
      GET STACKED DIAGNOSTICS e_code = RETURNED_SQLSTATE, e_message = MESSAGE_TEXT, e_detail = PG_EXCEPTION_DETAIL,
        e_hint = PG_EXCEPTION_HINT, e_context = PG_EXCEPTION_CONTEXT, e_column = COLUMN_NAME, e_constraint = CONSTRAINT_NAME,
        e_datatype = PG_DATATYPE_NAME, e_table = TABLE_NAME, e_schema = SCHEMA_NAME;
      row_count := currval(schema || '.pg_row');
      -- Errors in reading the file have their line already.
      PERFORM aws_s3.borealis_end_import(import.id, target, names, options, row_count,
        CASE WHEN row_count > 0 AND strpos(e_context, format('COPY %s, line ', relation.relname)) = 0 THEN jsonb_build_object(
          'errcode', e_code, 'message', e_message, 'detail', e_detail, 'hint', e_hint, 'column', e_column,
          'constraint', e_constraint, 'datatype', e_datatype, 'table', e_table, 'schema', e_schema) END);
      RAISE;
  END;
  PERFORM aws_s3.borealis_end_import(import.id, target, names, options);
  FOREACH wrapper IN ARRAY array_remove(defaults, NULL) LOOP
    EXECUTE format('DROP FUNCTION %s', wrapper);
  END LOOP;
  skipped := current_setting(schema || '.skipped');
  IF skipped > 0 AND lower(given ->> 'log_verbosity') IS DISTINCT FROM 'silent' THEN
    RAISE NOTICE '% skipped due to data type incompatibility', CASE skipped WHEN 1 THEN '1 row was' ELSE skipped || ' rows were' END;
  END IF;
  RETURN format('%s rows imported into relation "%s" from file %s of %s bytes', row_count, table_name, file_path, import.byte_count);
END
$borealis$;

CREATE OR REPLACE FUNCTION aws_s3.table_import_from_s3(table_name text, column_list text, options text,
    s3_info aws_commons._s3_uri_1, credentials aws_commons._aws_credentials_1 DEFAULT NULL)
  RETURNS text LANGUAGE sql AS $borealis$
  SELECT aws_s3.table_import_from_s3($1, $2, $3, ($4).bucket, ($4).file_path, ($4).region,
    ($5).access_key, ($5).secret_key, ($5).session_token)
$borealis$;
