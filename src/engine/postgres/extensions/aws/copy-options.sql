/**
 * The function that checks options of COPY, which users pass as text. They become part of a statement that the superuser runs, so
 * each part is recognised and written again. The file, and everything else but the format, is not up to the user.
 *
 * It accepts the options of the formats csv and text, but not `binary`, which needs the types of the table's columns. A
 * token is a text in single quotes, with or without escapes, a text between dollars, a name, or punctuation.
 */
CREATE FUNCTION aws_s3.borealis_copy_options(options text) RETURNS text
  LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $borealis$
DECLARE
  token constant text := $re$[eE]'(?:[^'\\]|\\[^'])*'|'(?:[^']|'')*'|\$\$[^$]*\$\$|"(?:[^"]|"")+"|\w+|[(),*]$re$;
  parts text[] := ARRAY(SELECT m[1] FROM regexp_matches(coalesce(options, ''), '(' || token || ')', 'g') AS m);
  name text;
  value text;
  result text[] := '{}';
  i integer := 1;
BEGIN
  IF regexp_replace(coalesce(options, ''), token, '', 'g') !~ '^\s*$' THEN
    RAISE EXCEPTION 'the options "%" are not valid', options USING ERRCODE = 'invalid_parameter_value';
  END IF;
  WHILE i <= cardinality(parts) LOOP
    name := lower(parts[i]);
    i := i + 1;
    CONTINUE WHEN name IN ('(', ')', ',', 'with');
    IF name IN ('csv', 'text') THEN
      value := name;
      name := 'format';
    ELSIF name = 'format' THEN
      value := lower(trim(BOTH '''' FROM parts[i]));
      i := i + 1;
      IF value IS NULL OR value NOT IN ('csv', 'text') THEN
        RAISE EXCEPTION 'the format must be csv or text' USING ERRCODE = 'feature_not_supported';
      END IF;
    ELSIF name = 'header' THEN
      value := 'true';
      IF lower(parts[i]) IN ('true', 'false', 'on', 'off', '1', '0', 'match') THEN
        value := lower(parts[i]);
        i := i + 1;
      END IF;
    ELSIF name IN ('delimiter', 'null', 'quote', 'escape', 'encoding') THEN
      IF lower(parts[i]) = 'as' THEN i := i + 1; END IF;
      value := parts[i];
      i := i + 1;
      IF value LIKE '$$%' THEN value := quote_literal(substr(value, 3, length(value) - 4)); END IF;
      IF value IS NULL OR value !~ '^[eE]?''' THEN
        RAISE EXCEPTION 'the option % needs a text in quotes', name USING ERRCODE = 'invalid_parameter_value';
      END IF;
    ELSIF name IN ('force_quote', 'force_not_null', 'force_null') THEN
      value := '*';
      IF parts[i] = '(' THEN
        value := '';
        i := i + 1;
        WHILE i <= cardinality(parts) AND parts[i] <> ')' LOOP
          IF parts[i] <> ',' THEN value := concat_ws(', ', nullif(value, ''), quote_ident((parse_ident(parts[i]))[1])); END IF;
          i := i + 1;
        END LOOP;
        value := '(' || value || ')';
      END IF;
      i := i + 1;
    ELSE
      RAISE EXCEPTION 'the option % is not supported', name USING ERRCODE = 'feature_not_supported';
    END IF;
    result := array_append(result, name || ' ' || value);
  END LOOP;
  RETURN CASE WHEN result = '{}' THEN '' ELSE ' WITH (' || array_to_string(result, ', ') || ')' END;
END
$borealis$;
