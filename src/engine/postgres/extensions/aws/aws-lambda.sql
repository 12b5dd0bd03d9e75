/**
 * The script of the extension `aws_lambda`, with AWS's functions. They call what the operator of the region has configured.
 *
 * The time-out of 3000 ms is AWS's default. `lambda-overloads.sql` follows.
 */
CREATE SCHEMA aws_lambda;
GRANT USAGE ON SCHEMA aws_lambda TO @extowner@ WITH GRANT OPTION;

CREATE FUNCTION aws_lambda.borealis_invoke(function_name text, payload text, region text, invocation_type text, log_type text,
    context text, qualifier text, OUT status_code integer, OUT result text, OUT executed_version text, OUT log_result text)
  LANGUAGE plpgsql SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE
  id uuid := gen_random_uuid();
  path text := regexp_replace(current_setting('config_file'), '[^/]*$', '{{transferFolder}}/') || id;
  timeout_ms integer := coalesce(nullif(current_setting('aws_lambda.request_timeout_ms', true), ''), '3000');
  answer jsonb;
BEGIN
  IF invocation_type IS NULL OR invocation_type NOT IN ('RequestResponse', 'Event', 'DryRun') THEN
    RAISE EXCEPTION 'invocation_type must be RequestResponse, Event or DryRun' USING ERRCODE = 'invalid_parameter_value';
  END IF;
  IF log_type IS NULL OR log_type NOT IN ('None', 'Tail') THEN
    RAISE EXCEPTION 'log_type must be None or Tail' USING ERRCODE = 'invalid_parameter_value';
  END IF;
  IF context IS NOT NULL OR coalesce(qualifier, '$LATEST') <> '$LATEST' THEN
    RAISE EXCEPTION 'context and qualifier are not supported' USING ERRCODE = 'feature_not_supported';
  END IF;
  EXECUTE format('COPY (SELECT %L) TO %L',
    translate(encode(convert_to(coalesce(payload, 'null'), 'UTF8'), 'base64'), E'\n', ''), path);
  answer := borealis_call(id, 'lambda', jsonb_build_object('function', function_name, 'region', region,
    'type', invocation_type, 'timeoutMs', timeout_ms));
  status_code := answer ->> 'statusCode';
  IF invocation_type = 'RequestResponse' THEN
    result := nullif(pg_read_file(path), '');
    executed_version := answer ->> 'version';
    IF log_type = 'Tail' THEN log_result := answer ->> 'log'; END IF;
  END IF;
END
$borealis$;
