/**
 * DDL. It never runs in the session of a user: the applier of every server runs the text with the user's roles and settings, at
 * one position of the journal. All servers have the same rows there, so the statement succeeds or fails on all alike.
 */
CREATE FUNCTION pg_dsql.refuse_hidden_ddl() RETURNS void
  RETURN pg_dsql.refuse('ddl is not supported in functions, procedures, DO blocks and EXPLAIN',
    'It would change only one query processor. Send the statement by itself.');

CREATE FUNCTION pg_dsql.guard_ddl() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  IF (SELECT rolsuper FROM pg_authid WHERE rolname = session_user) THEN RETURN; END IF;
  -- Only the superuser can change this setting.
  IF current_setting('session_replication_role') <> 'replica' THEN PERFORM pg_dsql.refuse_hidden_ddl(); END IF;
  IF TG_EVENT = 'table_rewrite' THEN
    PERFORM pg_dsql.refuse('statements that rewrite a table are not supported',
      'Each query processor would compute its own values. Add a column and update the rows instead.');
  END IF;
  IF TG_TAG !~ '^(CREATE|ALTER|DROP) (TABLE|INDEX|VIEW|SCHEMA|SEQUENCE|DOMAIN|FUNCTION|PROCEDURE|ROUTINE|TRIGGER|STATISTICS)$'
    AND TG_TAG NOT IN ('COMMENT', 'GRANT', 'REVOKE', 'ALTER DEFAULT PRIVILEGES', 'DROP OWNED') THEN
    PERFORM pg_dsql.refuse(format('%s is not supported', TG_TAG), 'Aurora DSQL does not have this statement.');
  END IF;
END $$;

/**
 * Runs a statement, and looks up a relation, as the function's owner. Code inside SECURITY DEFINER cannot return to the
 * superuser with RESET ROLE, and the SET clauses undo the user's settings.
 */
CREATE FUNCTION pg_dsql.run_as_owner(statement text, relation_name text, settings jsonb) RETURNS oid
LANGUAGE plpgsql SECURITY DEFINER {{restoredSettings}} AS $$
BEGIN
  PERFORM set_config(key, value, true) FROM jsonb_each_text(settings) WHERE key IN ({{sessionSettings}});
  IF statement IS NOT NULL THEN EXECUTE statement; END IF;
  RETURN pg_catalog.to_regclass(relation_name);
END $$;

/**
 * Calls `run_as_owner` with the session of an action. `ddl` is the subtransaction. While PostgreSQL may evaluate expressions of the
 * statement, no role may execute functions of users: they could hang, or fail in a way that stops every applier.
 */
CREATE FUNCTION pg_dsql.run_as_user(action jsonb, statement text, relation_name text, OUT ddl xid, OUT relation oid, OUT has_effect boolean)
LANGUAGE plpgsql AS $$
DECLARE
  session CONSTANT jsonb := action -> 'session';
  runner CONSTANT oid := 'pg_dsql.run_as_owner'::regproc;
  service CONSTANT name := session_user;
  service_id CONSTANT oid := (SELECT oid FROM pg_authid WHERE rolname = service);
  catalogs regclass[] := ARRAY(SELECT oid FROM pg_class WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r');
  written bigint;
  functions oid[];
  privileges text[];
BEGIN
  IF (SELECT count(*) FROM unnest(ARRAY[session ->> 'user', session ->> 'role']) AS name JOIN pg_authid ON rolname = name WHERE NOT rolsuper) < 2 THEN
    RAISE invalid_authorization_specification USING MESSAGE = 'the role of the session does not exist, or belongs to the service';
  END IF;
  UPDATE pg_proc SET proowner = (SELECT oid FROM pg_authid WHERE rolname = session ->> 'role') WHERE oid = runner RETURNING xmin INTO ddl;
  IF statement IS NOT NULL AND (action ->> 'mayEvaluate')::boolean THEN
    SELECT array_agg(p.oid), array_agg(proacl::text) INTO functions, privileges FROM pg_proc p JOIN pg_authid owner ON owner.oid = proowner
      WHERE p.oid >= 16384 AND p.oid <> runner AND NOT rolsuper AND prorettype <> 'trigger'::regtype;
    UPDATE pg_proc SET proacl = ARRAY[makeaclitem(service_id, service_id, 'EXECUTE', false)] WHERE oid = ANY (functions);
  END IF;
  written := pg_dsql.rows_written(catalogs);
  -- One statement, because the user cannot look up names in this schema. The filter runs first.
  SELECT pg_dsql.run_as_owner(statement, relation_name, session -> 'settings') INTO STRICT relation
    WHERE set_config('session_authorization', session ->> 'user', true) IS NOT NULL;
  PERFORM set_config('session_authorization', service, true);
  has_effect := pg_dsql.rows_written(catalogs) <> written;
  UPDATE pg_proc SET proacl = saved.acl::aclitem[] FROM unnest(functions, privileges) AS saved (id, acl) WHERE oid = saved.id;
  UPDATE pg_proc SET proowner = service_id WHERE oid = runner;
END $$;

CREATE FUNCTION pg_dsql.check_schema(ddl xid, statement text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_dsql.check_limits(ddl);
  PERFORM pg_dsql.check_objects(ddl);
  PERFORM pg_dsql.check_expressions(ddl);
  PERFORM pg_dsql.check_constants(ddl, statement);
  PERFORM pg_dsql.check_role_mappings();
END $$;

/** Applies the action `ddl`. */
CREATE FUNCTION pg_dsql.run_ddl(action jsonb) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  result record := pg_dsql.run_as_user(action, action ->> 'sql', NULL);
BEGIN
  IF result.has_effect THEN
    PERFORM pg_dsql.check_schema(result.ddl, action ->> 'sql');
    PERFORM pg_dsql.reconcile_sequences();
    PERFORM pg_dsql.reconcile_tables();
    PERFORM pg_dsql.cancel_jobs((action ->> 'time')::timestamptz);
  END IF;
  RETURN jsonb_build_object('hasEffect', result.has_effect);
END $$;

CREATE EVENT TRIGGER dsql_guard_ddl ON ddl_command_start EXECUTE FUNCTION pg_dsql.guard_ddl();
CREATE EVENT TRIGGER dsql_guard_rewrite ON table_rewrite EXECUTE FUNCTION pg_dsql.guard_ddl();
ALTER EVENT TRIGGER dsql_guard_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER dsql_guard_rewrite ENABLE ALWAYS;
