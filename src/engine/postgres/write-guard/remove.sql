/** Undoes `install.sql`, if that has run. As after `DROP TRIGGER`, the next `VACUUM` clears `relhastriggers`. */
WITH removed AS (DELETE FROM pg_trigger WHERE {{isGuardTrigger}} RETURNING oid, tgrelid),
  dependencies AS (DELETE FROM pg_depend WHERE classid = 'pg_trigger'::regclass AND objid IN (SELECT oid FROM removed))
UPDATE pg_class SET relhastriggers = true WHERE oid IN (SELECT tgrelid FROM removed);
DROP FUNCTION IF EXISTS pg_catalog.{{name}}_dml();
{{dropEventTrigger}};
WITH granted AS (UPDATE pg_proc SET proacl = NULL WHERE {{isWritingFunction}} AND proacl IS NOT NULL RETURNING oid)
DELETE FROM pg_init_privs WHERE classoid = 'pg_proc'::regclass AND objoid IN (SELECT oid FROM granted)
