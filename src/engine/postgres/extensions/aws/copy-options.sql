/**
 * Parses the options of COPY, which users pass as text, in the present syntax or that before 9.0. Parentheses are optional.
 * COPY itself checks names and values. The condition of a WHERE clause is returned as the option `where`.
 *
 * A token is a string in single quotes, with or without escapes, a string between `$$`, a name, or punctuation. Evaluating one
 * that is a string runs nothing.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_parse_options(options text) RETURNS TABLE (name text, value text, columns text[])
  LANGUAGE plpgsql {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
DECLARE
  string constant text := $re$[eE]'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|\$\$(?:[^$]|\$[^$])*\$\$$re$;
  token constant text := string || $re$|"(?:[^"]|"")+"|[-+]?\w+|[(),*]$re$;
  rest text := coalesce(options, '');
  parts text[] := '{}';
  found_token text[];
  i integer := 1;
  is_enclosed boolean;
BEGIN
  WHILE rest !~ '^[\s;]*$' LOOP
    found_token := regexp_match(rest, '^\s*(' || token || ')(.*)$');
    IF found_token IS NULL THEN
      RAISE EXCEPTION 'the options "%" are not valid', options USING ERRCODE = 'syntax_error';
    END IF;
    rest := found_token[2];
    IF lower(found_token[1]) = 'where' THEN
      RETURN QUERY SELECT 'where', rest, NULL::text[];
      EXIT;
    END IF;
    parts := parts || found_token[1];
  END LOOP;
  WHILE i <= cardinality(parts) LOOP
    name := lower(parts[i]);
    value := NULL;
    columns := NULL;
    i := i + 1;
    CONTINUE WHEN name IN ('(', ')', ',', 'with');
    WHILE name IN ('force', 'force_not') AND i <= cardinality(parts) LOOP
      name := name || '_' || lower(parts[i]);
      i := i + 1;
    END LOOP;
    IF name ~ '^"' THEN name := (parse_ident(parts[i - 1]))[1]; END IF;
    IF lower(parts[i]) = 'as' THEN i := i + 1; END IF;
    IF name IN ('csv', 'text', 'binary') THEN
      value := name;
      name := 'format';
    ELSIF name IN ('header', 'freeze') THEN
      value := 'true';
      IF parts[i] ~* '^(true|false|on|off|match|\d+)$|[''"$]$' THEN value := NULL; END IF;
    ELSIF name ^@ 'force_' AND parts[i] <> '*' THEN
      is_enclosed := parts[i] = '(';
      i := i + is_enclosed::integer;
      LOOP
        columns := columns || (parse_ident(parts[i]))[1]::name::text;
        i := i + 2;
        EXIT WHEN parts[i - 1] IS DISTINCT FROM ',';
      END LOOP;
      i := i - (NOT is_enclosed)::integer;
    END IF;
    IF value IS NULL AND columns IS NULL AND parts[i] NOT IN ('(', ')', ',') THEN
      IF parts[i] ~ ('^(?:' || string || ')$') THEN EXECUTE 'SELECT ' || parts[i] INTO value;
      ELSIF parts[i] ~ '^"' THEN value := (parse_ident(parts[i]))[1];
      ELSE value := lower(parts[i]);
      END IF;
      IF name = 'format' THEN value := lower(value); END IF;
      IF name IN ('header', 'freeze') AND parts[i] IN ('0', '1') THEN value := value::boolean; END IF;
      i := i + 1;
    END IF;
    RETURN NEXT;
  END LOOP;
END
$borealis$;

/**
 * Writes the options for a statement of the superuser, with every part quoted. The file is not up to the user.
 * `omitted`: the names of options to leave out.
 */
CREATE OR REPLACE FUNCTION aws_s3.borealis_option_clause(options text, omitted text[] DEFAULT '{}') RETURNS text
  LANGUAGE sql {{definerSettings}} SET standard_conforming_strings = on AS $borealis$
  SELECT coalesce(' WITH (' || string_agg(concat_ws(' ', quote_ident(name), CASE
      WHEN columns IS NOT NULL THEN (SELECT '(' || string_agg(quote_ident(c), ', ') || ')' FROM unnest(columns) c)
      WHEN name ^@ 'force_' AND value = '*' THEN '*'
      ELSE quote_literal(value) END), ', ') || ')', '')
    FROM aws_s3.borealis_parse_options(options) WHERE name <> ALL (omitted)
$borealis$;
