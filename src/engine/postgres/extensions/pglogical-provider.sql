/**
 * Restricts `pglogical` to being a provider. A subscription runs triggers, expressions of indexes and statements from the provider
 * as a superuser, so users cannot create one: neither with the function, nor by writing its row as members of `pg_write_all_data`.
 * The library's own writes are not subject to row security.
 *
 * The body of a block in PL/pgSQL.
 */
  SELECT p.* INTO original FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
    WHERE p.pronamespace = 'pglogical'::regnamespace AND p.proname = 'create_subscription' AND l.lanname = 'c';
  IF FOUND THEN
    DROP FUNCTION IF EXISTS pglogical.superuser_create_subscription;
    ALTER FUNCTION pglogical.create_subscription RENAME TO superuser_create_subscription;
    EXECUTE format('CREATE FUNCTION pglogical.create_subscription(%s) RETURNS oid LANGUAGE plpgsql
      SET search_path = pg_catalog, pg_temp AS %L', pg_get_function_arguments(original.oid),
      format($create$
BEGIN
  IF NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
    RAISE EXCEPTION 'pglogical can only be used as a provider' USING ERRCODE = 'feature_not_supported',
      DETAIL = 'Its subscriptions apply changes as a superuser.', HINT = 'Use CREATE SUBSCRIPTION.';
  END IF;
  RETURN pglogical.superuser_create_subscription(%s);
END$create$, array_to_string(original.proargnames, ', ')));
  END IF;
  REVOKE ALL ON ALL FUNCTIONS IN SCHEMA pglogical FROM PUBLIC;
  FOR name IN SELECT relname FROM pg_class WHERE relnamespace = 'pglogical'::regnamespace AND relkind = 'r' AND NOT relrowsecurity
  LOOP
    EXECUTE format('ALTER TABLE pglogical.%I ENABLE ROW LEVEL SECURITY', name);
    EXECUTE format('CREATE POLICY borealis ON pglogical.%I FOR SELECT USING (true)', name);
  END LOOP;
