/** AWS has `aws_lambda.invoke` for both types of JSON, and for names of functions in two forms. */
CREATE FUNCTION aws_lambda.invoke(function_name text, payload {{type}}, region text DEFAULT NULL, invocation_type text DEFAULT 'RequestResponse', log_type text DEFAULT 'None', context {{type}} DEFAULT NULL,
    qualifier varchar(128) DEFAULT NULL,
    OUT status_code integer, OUT payload {{type}}, OUT executed_version text, OUT log_result text)
  LANGUAGE sql AS $borealis$ SELECT r.status_code, r.result::{{type}}, r.executed_version, r.log_result FROM aws_lambda.borealis_invoke($1, $2::text, $3, $4, $5, $6::text, $7) r $borealis$;
CREATE FUNCTION aws_lambda.invoke(function_name aws_commons._lambda_function_arn_1, payload {{type}}, invocation_type text DEFAULT 'RequestResponse', log_type text DEFAULT 'None', context {{type}} DEFAULT NULL,
    qualifier varchar(128) DEFAULT NULL,
    OUT status_code integer, OUT payload {{type}}, OUT executed_version text, OUT log_result text)
  LANGUAGE sql AS $borealis$ SELECT r.status_code, r.result::{{type}}, r.executed_version, r.log_result FROM aws_lambda.borealis_invoke(($1).function_name, $2::text, ($1).region, $3, $4, $5::text, $6) r $borealis$;
