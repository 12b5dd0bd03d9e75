/** The script of the extension `aws_lambda`, with AWS's functions. They call what the operator of the region has configured. */

import { TRANSFER_FOLDER } from '../../interface/sql-request.ts'
import { DEFINER_SETTINGS } from '../sql/definer-settings.ts'

/** AWS's defaults. */
const TIMEOUT_MS = 3000

const INVOKE = `
CREATE FUNCTION aws_lambda.borealis_invoke(function_name text, payload text, region text, invocation_type text, log_type text,
    context text, qualifier text, OUT status_code integer, OUT result text, OUT executed_version text, OUT log_result text)
  LANGUAGE plpgsql SECURITY DEFINER ${DEFINER_SETTINGS} AS $borealis$
DECLARE
  id uuid := gen_random_uuid();
  path text := regexp_replace(current_setting('config_file'), '[^/]*$', '${TRANSFER_FOLDER}/') || id;
  timeout_ms integer := coalesce(nullif(current_setting('aws_lambda.request_timeout_ms', true), ''), '${TIMEOUT_MS}');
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
    translate(encode(convert_to(coalesce(payload, 'null'), 'UTF8'), 'base64'), E'\\n', ''), path);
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
`

/** AWS has the same functions for both types of JSON, and for names in two forms. */
const overloads = (type: 'json' | 'jsonb'): string => {
  const rest = `invocation_type text DEFAULT 'RequestResponse', log_type text DEFAULT 'None', context ${type} DEFAULT NULL,
    qualifier varchar(128) DEFAULT NULL,
    OUT status_code integer, OUT payload ${type}, OUT executed_version text, OUT log_result text`
  const result = `SELECT r.status_code, r.result::${type}, r.executed_version, r.log_result FROM aws_lambda.borealis_invoke`
  return `
CREATE FUNCTION aws_lambda.invoke(function_name text, payload ${type}, region text DEFAULT NULL, ${rest})
  LANGUAGE sql AS $borealis$ ${result}($1, $2::text, $3, $4, $5, $6::text, $7) r $borealis$;
CREATE FUNCTION aws_lambda.invoke(function_name aws_commons._lambda_function_arn_1, payload ${type}, ${rest})
  LANGUAGE sql AS $borealis$ ${result}(($1).function_name, $2::text, ($1).region, $3, $4, $5::text, $6) r $borealis$;
`
}

export const AWS_LAMBDA = `
CREATE SCHEMA aws_lambda;
GRANT USAGE ON SCHEMA aws_lambda TO @extowner@ WITH GRANT OPTION;
${INVOKE}${overloads('json')}${overloads('jsonb')}`
