/**
 * `aws_s3.query_export_to_s3`. The query runs with the privileges of the user, but only the superuser can write files on the host.
 * So the result passes through a temporary table, which the superuser copies to a file that the region transfers.
 *
 * Nothing of a user may run in that step: it copies a table, not a view or query, and types of users have no output functions of
 * their own. Functions cannot delete files, so `COPY (SELECT WHERE false)` empties them to free the disk space.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_export(bucket text, file_path text, region text, options text, kms_key text,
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
    EXECUTE format('COPY %s TO %L%s', source::regclass, path, aws_s3.borealis_option_clause(options));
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

CREATE OR REPLACE FUNCTION aws_s3.query_export_to_s3(query text, bucket text, file_path text, region text DEFAULT NULL,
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

CREATE OR REPLACE FUNCTION aws_s3.query_export_to_s3(query text, s3_info aws_commons._s3_uri_1, options text DEFAULT NULL,
    kms_key text DEFAULT NULL, OUT rows_uploaded bigint, OUT files_uploaded bigint, OUT bytes_uploaded bigint)
  LANGUAGE sql AS $borealis$
  SELECT * FROM aws_s3.query_export_to_s3($1, ($2).bucket, ($2).file_path, ($2).region, $3, $4)
$borealis$;
