/** Removes a table from the publication in the transaction that drops its key, so that its updates do not fail. */
CREATE FUNCTION pg_catalog.{{name}}() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE tables text;
BEGIN
  IF tg_tag !~ '^(DROP|ALTER TABLE|ALTER TYPE)' THEN RETURN; END IF;
  SELECT string_agg(format('ONLY %s', oid::regclass), ', ') INTO tables FROM ({{keyless}}) AS keyless;
  IF tables IS NOT NULL THEN EXECUTE 'ALTER PUBLICATION {{name}} DROP TABLE ' || tables; END IF;
END$borealis$;
{{createEventTrigger}}
