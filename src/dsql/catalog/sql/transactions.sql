/** The catalogs that statements change without an event trigger: roles, their settings, large objects, EXPLAIN ANALYZE CREATE TABLE AS. */
CREATE FUNCTION pg_dsql.unguarded_catalogs() RETURNS regclass[] IMMUTABLE
  RETURN '{pg_authid, pg_auth_members, pg_db_role_setting, pg_shdescription, pg_shdepend, pg_database, pg_parameter_acl,
    pg_largeobject_metadata, pg_class}'::regclass[];

/** Returns the arguments of `dsql_seal`. The processor calls it at the start of each transaction, and keeps the result. */
CREATE FUNCTION pg_catalog.dsql_begin(OUT wal_position pg_lsn, OUT catalog_writes bigint)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  wal_position := pg_current_wal_insert_lsn();
  catalog_writes := pg_dsql.rows_written(pg_dsql.unguarded_catalogs());
END $$;

/** Ends the work of a transaction: refuses hidden DDL and table locks, and reports row locks. A user who calls it only reports locks twice. */
CREATE FUNCTION pg_catalog.dsql_seal(wal_position pg_lsn, catalog_writes bigint) RETURNS void STRICT
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  end_at pg_lsn := pg_current_wal_insert_lsn();
  locks record;
BEGIN
  IF pg_current_xact_id_if_assigned() IS NULL THEN RETURN; END IF;
  IF pg_dsql.rows_written(pg_dsql.unguarded_catalogs()) <> catalog_writes THEN PERFORM pg_dsql.refuse_hidden_ddl(); END IF;
  SELECT array_agg(relation) FILTER (WHERE pid = pg_backend_pid() AND mode = 'RowShareLock') AS relations,
      array_agg(transactionid) FILTER (WHERE pid IS DISTINCT FROM pg_backend_pid() AND transactionid IS NOT NULL AND mode = 'ExclusiveLock') AS foreign_xids,
      bool_or(pid = pg_backend_pid() AND locktype = 'relation'
        AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')) AS has_table_lock,
      min(split_part(virtualtransaction, '/', 1)) FILTER (WHERE pid = pg_backend_pid()) AS backend
    INTO locks FROM pg_lock_status();
  IF locks.has_table_lock THEN
    PERFORM pg_dsql.refuse('LOCK TABLE is not supported', 'It does not stop other query processors. Use SELECT FOR UPDATE.');
  END IF;
  IF locks.relations IS NOT NULL AND wal_position < end_at THEN
    PERFORM pg_dsql.report_row_locks(locks.relations, wal_position, end_at, coalesce(locks.foreign_xids, '{}'), locks.backend::integer);
  END IF;
END $$;

/** Returns the roles of the session and the settings that DDL depends on: JSON in hex, which no client encoding changes. */
CREATE FUNCTION pg_catalog.dsql_session() RETURNS text STABLE BEGIN ATOMIC
  SELECT encode(convert_to(json_build_object('user', session_user, 'role', current_user,
      'isReadOnly', current_setting('transaction_read_only')::boolean, 'settings', json_object_agg(name, current_setting(name)))::text, 'UTF8'), 'hex')
    FROM unnest(ARRAY[{{sessionSettings}}]) AS name;
END;
