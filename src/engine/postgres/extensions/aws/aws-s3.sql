/**
 * The script of the extension `aws_s3`, with AWS's functions.
 *
 * Queries, conversions to the types of a table, and its triggers run with the privileges of the user, as with COPY by a client.
 * Only the superuser can read and write files on the host. So data passes through a temporary table: one part of a function runs
 * as the user, the other one copies the table from or to a file, which the region transfers.
 *
 * Nothing of a user may run in the second part. An export copies a table, not a view or query, and types of users have no output
 * functions of their own. An import copies into a new table that belongs to the superuser and has only columns of type text.
 *
 * Functions cannot delete files, so `COPY (SELECT WHERE false)` empties them to free the disk space.
 */
CREATE SCHEMA aws_s3;
GRANT USAGE ON SCHEMA aws_s3 TO @extowner@ WITH GRANT OPTION;
{{copyOptions}}

CREATE FUNCTION aws_s3.borealis_export(bucket text, file_path text, region text, options text, kms_key text,
    OUT row_count bigint, OUT byte_count bigint)
  LANGUAGE plpgsql SECURITY DEFINER
  {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
DECLARE
  id uuid := gen_random_uuid();
  path text := regexp_replace(current_setting('config_file'), '[^/]*$', '{{transferFolder}}/') || id;
  limit_text text := current_setting('temp_file_limit');
  source oid;
BEGIN
  SELECT c.oid INTO source FROM pg_class c
    WHERE c.relnamespace = pg_my_temp_schema() AND c.relname = 'borealis_s3_export' AND c.relkind = 'r';
  IF source IS NULL THEN
    RAISE EXCEPTION 'call aws_s3.query_export_to_s3 instead' USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  IF limit_text <> '-1' AND pg_table_size(source) > pg_size_bytes(limit_text) THEN
    RAISE EXCEPTION 'the result is larger than temp_file_limit (%)', limit_text USING ERRCODE = 'configuration_limit_exceeded';
  END IF;
  BEGIN
    EXECUTE format('COPY %s TO %L%s', source::regclass, path, aws_s3.borealis_copy_options(options));
    GET DIAGNOSTICS row_count = ROW_COUNT;
  EXCEPTION WHEN query_canceled OR OTHERS THEN
    EXECUTE format('COPY (SELECT WHERE false) TO %L', path);
    RAISE;
  END;
  byte_count := borealis_call(id, 's3-export', jsonb_build_object(
    'bucket', bucket, 'key', file_path, 'region', region, 'kmsKey', kms_key)) ->> 'bytes';
  EXECUTE format('COPY (SELECT WHERE false) TO %L', path);
END
$borealis$;

CREATE FUNCTION aws_s3.query_export_to_s3(query text, bucket text, file_path text, region text DEFAULT NULL,
    options text DEFAULT NULL, kms_key text DEFAULT NULL,
    OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint)
  LANGUAGE plpgsql AS $borealis$
BEGIN
  EXECUTE 'CREATE TEMPORARY TABLE borealis_s3_export ON COMMIT DROP AS ' || query;
  SELECT e.row_count, 1, e.byte_count INTO rows_uploaded, files_uploaded, bytes_uploaded
    FROM aws_s3.borealis_export(bucket, file_path, region, options, kms_key) e;
  DROP TABLE pg_temp.borealis_s3_export;
END
$borealis$;

CREATE FUNCTION aws_s3.query_export_to_s3(query text, s3_info aws_commons._s3_uri_1, options text DEFAULT NULL,
    kms_key text DEFAULT NULL, OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint)
  LANGUAGE sql AS $borealis$
  SELECT * FROM aws_s3.query_export_to_s3($1, ($2).bucket, ($2).file_path, ($2).region, $3, $4)
$borealis$;

CREATE FUNCTION aws_s3.borealis_import(columns text[], options text, bucket text, file_path text, region text,
    access_key text, secret_key text, session_token text)
  RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER
  {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
DECLARE
  id uuid := gen_random_uuid();
  path text := regexp_replace(current_setting('config_file'), '[^/]*$', '{{transferFolder}}/') || id;
  answer jsonb;
BEGIN
  answer := borealis_call(id, 's3-import', jsonb_build_object('bucket', bucket, 'key', file_path, 'region', region,
    'accessKey', access_key, 'secretKey', secret_key, 'sessionToken', session_token));
  DROP TABLE IF EXISTS pg_temp.borealis_s3_import;
  EXECUTE format('CREATE TEMPORARY TABLE borealis_s3_import (%s) ON COMMIT DROP',
    (SELECT string_agg(format('%I text', name), ', ') FROM unnest(columns) AS name));
  GRANT SELECT ON pg_temp.borealis_s3_import TO PUBLIC;
  EXECUTE format('COPY pg_temp.borealis_s3_import FROM %L%s', path, aws_s3.borealis_copy_options(options));
  EXECUTE format('COPY (SELECT WHERE false) TO %L', path);
  RETURN answer ->> 'bytes';
END
$borealis$;

CREATE FUNCTION aws_s3.borealis_end_import() RETURNS void LANGUAGE plpgsql SECURITY DEFINER
  {{definerSettings}} SET standard_conforming_strings = on
  AS 'BEGIN DROP TABLE IF EXISTS pg_temp.borealis_s3_import; END';

CREATE FUNCTION aws_s3.table_import_from_s3(table_name text, column_list text, options text, bucket text, file_path text,
    region text, access_key text DEFAULT NULL, secret_key text DEFAULT NULL, session_token text DEFAULT NULL)
  RETURNS text LANGUAGE plpgsql AS $borealis$
DECLARE
  target regclass := table_name::regclass;
  names text[];
  missing text;
  targets text;
  sources text;
  byte_count bigint;
  row_count bigint;
BEGIN
  IF column_list ~ '\S' THEN
    -- Commas in quotes do not separate names.
    SELECT array_agg((parse_ident(name))[1]) INTO names
      FROM regexp_split_to_table(column_list, ',(?=(?:[^"]*"[^"]*")*[^"]*$)') AS name;
  ELSE
    SELECT array_agg(a.attname::text ORDER BY a.attnum) INTO names FROM pg_catalog.pg_attribute a
      WHERE a.attrelid = target AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '';
  END IF;
  SELECT string_agg(format('%I', name), ', ' ORDER BY i),
      string_agg(format('%I::%s', name, pg_catalog.format_type(a.atttypid, -1)), ', ' ORDER BY i),
      min(name) FILTER (WHERE a.attname IS NULL)
    INTO targets, sources, missing
    FROM unnest(names) WITH ORDINALITY AS n (name, i)
    LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = target AND a.attname = name AND a.attnum > 0 AND NOT a.attisdropped;
  IF missing IS NOT NULL THEN
    RAISE EXCEPTION 'column "%" of relation "%" does not exist', missing, table_name USING ERRCODE = 'undefined_column';
  END IF;
  byte_count := aws_s3.borealis_import(names, options, bucket, file_path, region, access_key, secret_key, session_token);
  EXECUTE format('INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM pg_temp.borealis_s3_import',
    target, targets, sources);
  GET DIAGNOSTICS row_count = ROW_COUNT;
  PERFORM aws_s3.borealis_end_import();
  RETURN format('%s rows imported into relation "%s" from file %s of %s bytes', row_count, table_name, file_path, byte_count);
END
$borealis$;

CREATE FUNCTION aws_s3.table_import_from_s3(table_name text, column_list text, options text,
    s3_info aws_commons._s3_uri_1, credentials aws_commons._aws_credentials_1 DEFAULT NULL)
  RETURNS text LANGUAGE sql AS $borealis$
  SELECT aws_s3.table_import_from_s3($1, $2, $3, ($4).bucket, ($4).file_path, ($4).region,
    ($5).access_key, ($5).secret_key, ($5).session_token)
$borealis$;
