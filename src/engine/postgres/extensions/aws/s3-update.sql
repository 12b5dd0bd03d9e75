/**
 * Gives an existing `aws_s3` the present functions. The extension keeps Aurora's version number, so `ALTER EXTENSION UPDATE` cannot
 * do this. It runs as the superuser, with a `search_path` without schemas of users.
 */
DO $borealis_update$
DECLARE
  extension oid := (SELECT oid FROM pg_extension WHERE extname = 'aws_s3');
  schema oid := (SELECT oid FROM pg_namespace WHERE nspname = 'aws_s3' AND nspowner = to_regrole(current_user));
  object record;
BEGIN
  IF extension IS NULL OR schema IS NULL THEN RETURN; END IF;
  EXECUTE $borealis_functions${{functions}}$borealis_functions$;
  FOR object IN
    SELECT replace(i.type, '-', ' ') AS kind, i.identity
      FROM (SELECT tableoid, oid FROM pg_proc WHERE pronamespace = schema AND proname ^@ 'borealis_'
          UNION ALL SELECT tableoid, oid FROM pg_foreign_data_wrapper WHERE fdwname = 'borealis_s3_import'
          UNION ALL SELECT tableoid, oid FROM pg_foreign_server WHERE srvname = 'borealis_s3_import') AS own (class, id),
        pg_identify_object(class, id, 0) i
      WHERE NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (class, id, 'e'))
  LOOP
    EXECUTE format('ALTER EXTENSION aws_s3 ADD %s %s', object.kind, object.identity);
  END LOOP;
  -- Functions that released versions used.
  FOR object IN
    SELECT oid::regprocedure AS identity FROM pg_proc p
      WHERE pronamespace = schema AND NOT EXISTS (SELECT FROM pg_depend WHERE (refclassid, refobjid) = (p.tableoid, p.oid))
        AND (proname IN ('borealis_import', 'borealis_copy_options') OR (proname, pronargs) = ('borealis_end_import', 0))
  LOOP
    EXECUTE format('ALTER EXTENSION aws_s3 DROP FUNCTION %1$s; DROP FUNCTION %1$s', object.identity);
  END LOOP;
END
$borealis_update$;
