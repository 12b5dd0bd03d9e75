/**
 * The workers of `pglogical` are superusers, and find their tables by the name of the schema. PostgreSQL gives a schema to the user
 * who creates the extension, who could replace it by one with other tables.
 *
 * The body of a block in PL/pgSQL.
 */
  IF EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = 'pglogical'::regnamespace
      AND classid <> 'pg_extension'::regclass) THEN
    RAISE EXCEPTION 'the schema pglogical must be empty' USING ERRCODE = 'object_not_in_prerequisite_state';
  END IF;
  ALTER SCHEMA pglogical OWNER TO CURRENT_USER;
  FOR grantee IN
    SELECT DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
      FROM pg_namespace n, aclexplode(n.nspacl) a WHERE n.nspname = 'pglogical' AND a.grantee <> n.nspowner
  LOOP
    EXECUTE format('REVOKE ALL ON SCHEMA pglogical FROM %s CASCADE', grantee);
  END LOOP;
