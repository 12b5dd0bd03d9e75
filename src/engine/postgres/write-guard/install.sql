/** Apply workers and the steps of migrations log in as superusers. Unlike `current_user`, users cannot change `session_user`. */
CREATE FUNCTION pg_catalog.{{name}}_dml() RETURNS trigger LANGUAGE plpgsql {{definerSettings}} AS $borealis$
BEGIN
  IF (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN RETURN NULL; END IF;
  RAISE read_only_sql_transaction USING MESSAGE = format('cannot execute %s in a read-only cluster', tg_op), HINT = {{hint}};
END$borealis$;
CREATE FUNCTION pg_catalog.{{name}}() RETURNS event_trigger LANGUAGE plpgsql {{definerSettings}} AS $borealis$
BEGIN
  IF (SELECT rolsuper FROM pg_roles WHERE rolname = session_user) THEN RETURN; END IF;
  RAISE read_only_sql_transaction USING MESSAGE = format('cannot execute %s in a read-only cluster', tg_tag), HINT = {{hint}};
END$borealis$;
{{createEventTrigger}};

/**
 * Gives each table a trigger `BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE FOR EACH STATEMENT` (type 62), with `ENABLE ALWAYS`.
 * `CREATE TRIGGER` cannot make it internal, which keeps it out of dumps. `DROP TRIGGER` would wait for every reader of every
 * table while a switchover pauses writes. The update of `pg_class` makes all sessions reload the table's triggers.
 */
WITH added AS (
  INSERT INTO pg_trigger (oid, tgrelid, tgparentid, tgname, tgfoid, tgtype, tgenabled, tgisinternal, tgconstrrelid, tgconstrindid,
      tgconstraint, tgdeferrable, tginitdeferred, tgnargs, tgattr, tgargs)
    SELECT pg_nextoid('pg_trigger', 'oid', 'pg_trigger_oid_index'), c.oid, 0, '{{name}}', '{{name}}_dml'::regproc, 62, 'A', true, 0, 0,
        0, false, false, 0, '', ''
      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
      WHERE relkind IN ('r', 'p', 'f') AND nspname !~ '^(pg_|information_schema$)'
    RETURNING oid, tgrelid),
  dependencies AS (INSERT INTO pg_depend SELECT 'pg_trigger'::regclass, oid, 0, 'pg_class'::regclass, tgrelid, 0, 'a' FROM added)
UPDATE pg_class SET relhastriggers = true WHERE oid IN (SELECT tgrelid FROM added);

/** Sequences and large objects have no triggers. Dumps omit privileges that equal those in `pg_init_privs`. */
WITH revoked AS (
  UPDATE pg_proc SET proacl = ARRAY[makeaclitem(proowner, proowner, 'EXECUTE', false)] WHERE {{isWritingFunction}} RETURNING oid, proacl)
INSERT INTO pg_init_privs SELECT oid, 'pg_proc'::regclass, 0, 'i', proacl FROM revoked
