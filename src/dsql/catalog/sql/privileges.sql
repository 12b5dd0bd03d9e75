/** The privileges of users. `admin` owns neither the database nor the schema `public`, so it cannot change their settings. */
DO $$
DECLARE
  local_function regprocedure;
BEGIN
  EXECUTE format('REVOKE TEMPORARY ON DATABASE %I FROM PUBLIC', current_database());
  EXECUTE format('GRANT CREATE, CONNECT ON DATABASE %I TO {{admin}} WITH GRANT OPTION', current_database());
  -- These would take effect on one processor only, or could forge keys.
  FOR local_function IN
    SELECT oid FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace
      AND proname ~ '^(pg_(try_)?advisory_.*|lo_.*|loread|lowrite|pg_notify|pg_logical_emit_message|pg_export_snapshot)$'
  LOOP
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', local_function);
  END LOOP;
END $$;

GRANT ALL ON SCHEMA public TO {{admin}} WITH GRANT OPTION;
GRANT SELECT ON sys.jobs TO PUBLIC;
GRANT SELECT ON sys.iam_pg_role_mappings TO {{admin}} WITH GRANT OPTION;
