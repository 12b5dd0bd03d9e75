/**
 * Lets members of `rds_superuser` call functions that PostgreSQL reserves for superusers: to reset statistics, and to record how
 * far a subscriber has replicated. There is no grant option, since `pg_upgrade` could not restore what members have granted.
 */
DO $borealis$
DECLARE function regprocedure;
BEGIN
  FOR function IN
    SELECT oid FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND proacl IS NOT NULL
      AND (proname ^@ 'pg_stat_reset' OR proname ^@ 'pg_replication_origin_')
  LOOP
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO rds_superuser', function);
    UPDATE pg_init_privs SET initprivs = (SELECT proacl FROM pg_proc WHERE oid = function)
      WHERE classoid = 'pg_proc'::regclass AND objoid = function;
  END LOOP;
END
$borealis$;
