/**
 * Event triggers for members of `rds_superuser`. PostgreSQL lets only superusers create them, because their functions run with the
 * privileges of the user that executes a statement. That can be a superuser even in a session of another user: the scripts of trusted
 * extensions are run as one.
 *
 * So each event trigger has a function of ours that calls `borealis_run_event_trigger`. This does nothing if the current user is a
 * superuser. Otherwise it runs the text of the user's function as a `DO` block, because only PostgreSQL itself can call an event
 * trigger function. Users can change their function at any time, but not the check before it.
 *
 * The functions that run with the current user's privileges cannot set `search_path`, which the user's code needs. All names up to
 * the check have a schema, so that a superuser never runs functions or operators of another user.
 */

/**
 * All users can call it, as it runs for every statement that fires a trigger. It only does what `DO` can do.
 *
 * The regular expression finds the final `END` of the function's text, with a label and what may follow it. A nested block
 * needs a semicolon behind it, which is optional at the end of a function.
 */
CREATE OR REPLACE FUNCTION pg_catalog.borealis_run_event_trigger(source oid, event text, tag text) RETURNS void LANGUAGE plpgsql VOLATILE AS $borealis$
DECLARE
  body text;
  settings text[];
  setting text;
  name text;
  previous text[] = '{}';
BEGIN
  IF (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname OPERATOR(pg_catalog.=) CURRENT_USER) IS NOT FALSE THEN
    RETURN;
  END IF;
  SELECT p.prosrc, p.proconfig INTO body, settings FROM pg_catalog.pg_proc p WHERE p.oid OPERATOR(pg_catalog.=) source;
  IF body IS NULL THEN RETURN; END IF;
  body := pg_catalog.format(E'DECLARE tg_event CONSTANT text := %L; tg_tag CONSTANT text := %L;\nBEGIN\n%s\nEND', event, tag,
    pg_catalog.regexp_replace(body, '(\mend\M(?:\s+\w+)?)(?:\s|;|--[^\n]*(?:\n|$)|/\*(?:[^*]|\*(?!/))*\*/)*$', '\1;', 'i'));
  FOREACH setting IN ARRAY coalesce(settings, '{}') LOOP
    name := pg_catalog.split_part(setting, '=', 1);
    previous := pg_catalog.array_append(previous, pg_catalog.current_setting(name, true));
    PERFORM pg_catalog.set_config(name, pg_catalog.substr(setting, pg_catalog.length(name) OPERATOR(pg_catalog.+) 2), true);
  END LOOP;
  EXECUTE pg_catalog.format('DO %L', body);
  FOR i IN 1 .. pg_catalog.cardinality(previous) LOOP
    PERFORM pg_catalog.set_config(pg_catalog.split_part(settings[i], '=', 1), previous[i], true);
  END LOOP;
END$borealis$;
COMMENT ON FUNCTION pg_catalog.borealis_run_event_trigger IS 'Runs a user''s event trigger function, unless the current user is a superuser';

/**
 * Logins are not among the events: a trigger that fails would lock out all users who could drop it. The name of our function
 * is the prefix, followed by a hash of the trigger's name.
 */
CREATE OR REPLACE FUNCTION pg_catalog.borealis_create_event_trigger(name text, event text, function regproc, tags text[] DEFAULT NULL) RETURNS void LANGUAGE plpgsql VOLATILE SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE
  source pg_proc;
  own text;
  filter text = '';
BEGIN
  IF event IS NULL OR event <> ALL ('{ddl_command_start,ddl_command_end,sql_drop,table_rewrite}') THEN
    RAISE EXCEPTION 'event must be one of ddl_command_start, ddl_command_end, sql_drop, table_rewrite' USING ERRCODE = 'invalid_parameter_value';
  END IF;
  IF EXISTS (SELECT FROM pg_event_trigger e WHERE e.evtname = name) THEN
    RAISE EXCEPTION 'event trigger "%" already exists', name USING ERRCODE = 'duplicate_object';
  END IF;
  SELECT * INTO source FROM pg_proc p WHERE p.oid = function;
  IF source.prorettype IS DISTINCT FROM 'event_trigger'::regtype THEN
    RAISE EXCEPTION 'function % must return type event_trigger', function USING ERRCODE = 'invalid_object_definition';
  END IF;
  IF source.prolang <> (SELECT l.oid FROM pg_language l WHERE l.lanname = 'plpgsql') OR source.prosecdef THEN
    RAISE EXCEPTION 'function % must be in PL/pgSQL, and SECURITY INVOKER', function
      USING ERRCODE = 'feature_not_supported', HINT = 'It can call other functions, which may be SECURITY DEFINER.';
  END IF;
  own := '{{prefix}}' || left(md5(name), 16);
  EXECUTE format('CREATE FUNCTION pg_catalog.%I() RETURNS event_trigger LANGUAGE plpgsql AS %L', own,
    format('BEGIN PERFORM pg_catalog.borealis_run_event_trigger(%s::pg_catalog.oid, tg_event, tg_tag); END', source.oid));
  IF cardinality(tags) > 0 THEN
    filter := format('WHEN TAG IN (%s)', (SELECT string_agg(quote_literal(tag), ', ') FROM unnest(tags) tag));
  END IF;
  EXECUTE format('CREATE EVENT TRIGGER %I ON %s %s EXECUTE FUNCTION pg_catalog.%I()', name, event, filter, own);
  -- The user's function can only be dropped together with the trigger.
  INSERT INTO pg_depend (classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype)
    VALUES ('pg_proc'::regclass, to_regproc('pg_catalog.' || own), 0, 'pg_proc'::regclass, source.oid, 0, 'n');
END$borealis$;
COMMENT ON FUNCTION pg_catalog.borealis_create_event_trigger IS 'Creates an event trigger, which runs for all users except superusers';

/** Refuses event triggers that were not created here. */
CREATE OR REPLACE FUNCTION pg_catalog.borealis_enable_event_trigger(name text, enabled boolean DEFAULT true) RETURNS void LANGUAGE plpgsql VOLATILE SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE own regprocedure;
BEGIN
  SELECT p.oid::regprocedure INTO own FROM pg_event_trigger e JOIN pg_proc p ON p.oid = e.evtfoid
    WHERE e.evtname = name AND p.pronamespace = 'pg_catalog'::regnamespace AND p.proname ^@ '{{prefix}}';
  IF own IS NULL THEN
    RAISE EXCEPTION 'event trigger "%" does not exist', name USING ERRCODE = 'undefined_object';
  END IF;
  EXECUTE format('ALTER EVENT TRIGGER %I %s', name, CASE WHEN enabled THEN 'ENABLE' ELSE 'DISABLE' END);
END$borealis$;
COMMENT ON FUNCTION pg_catalog.borealis_enable_event_trigger IS 'Enables or disables an event trigger';

/** Refuses other event triggers as well, and drops our function with the trigger. */
CREATE OR REPLACE FUNCTION pg_catalog.borealis_drop_event_trigger(name text) RETURNS void LANGUAGE plpgsql VOLATILE SECURITY DEFINER {{definerSettings}} AS $borealis$
DECLARE own regprocedure;
BEGIN
  SELECT p.oid::regprocedure INTO own FROM pg_event_trigger e JOIN pg_proc p ON p.oid = e.evtfoid
    WHERE e.evtname = name AND p.pronamespace = 'pg_catalog'::regnamespace AND p.proname ^@ '{{prefix}}';
  IF own IS NULL THEN
    RAISE EXCEPTION 'event trigger "%" does not exist', name USING ERRCODE = 'undefined_object';
  END IF;
  EXECUTE format('DROP EVENT TRIGGER %I', name);
  EXECUTE format('DROP FUNCTION %s', own);
END$borealis$;
COMMENT ON FUNCTION pg_catalog.borealis_drop_event_trigger IS 'Drops an event trigger';
