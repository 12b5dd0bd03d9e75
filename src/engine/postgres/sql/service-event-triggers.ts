/**
 * Event triggers of the service, each with a function of its name in `pg_catalog`. A dump would contain the trigger without the
 * function, and fail to restore. `pg_dump` and `pg_upgrade` skip the members of a built-in extension, so both join `plpgsql`. The
 * function's membership also keeps `DROP FUNCTION ... CASCADE` from reaching the extension through the trigger.
 */

/** Returns the statements that follow the creation of the function. */
export const createEventTrigger = (name: string, event: 'ddl_command_start' | 'ddl_command_end'): string => `
CREATE EVENT TRIGGER ${name} ON ${event} EXECUTE FUNCTION pg_catalog.${name}();
ALTER EVENT TRIGGER ${name} ENABLE ALWAYS;
ALTER EXTENSION plpgsql ADD FUNCTION pg_catalog.${name}();
ALTER EXTENSION plpgsql ADD EVENT TRIGGER ${name}`

/** Also drops the function. The trigger may be missing, or come from a release that did not add it to the extension. */
export const dropEventTrigger = (name: string): string => `
DELETE FROM pg_depend USING pg_event_trigger e
  WHERE evtfoid = to_regprocedure('pg_catalog.${name}()') AND deptype = 'e'
    AND (classid, objid) IN ((e.tableoid, e.oid), ('pg_proc'::regclass, evtfoid));
DROP FUNCTION IF EXISTS pg_catalog.${name}() CASCADE`
