/**
 * The row locks of a transaction. Decoding skips them, but the WAL has a record for each, whichever statement or function has
 * taken it. The check of a foreign key locks the parent row FOR KEY SHARE, so this covers foreign keys too.
 *
 * The function of pg_walinspect is declared without the extension, which users would see.
 */
CREATE FUNCTION pg_dsql.wal_blocks(pg_lsn, pg_lsn, show_data boolean,
  OUT start_lsn pg_lsn, OUT end_lsn pg_lsn, OUT prev_lsn pg_lsn, OUT block_id int2, OUT reltablespace oid, OUT reldatabase oid,
  OUT relfilenode oid, OUT relforknumber int2, OUT relblocknumber int8, OUT xid xid, OUT resource_manager text,
  OUT record_type text, OUT record_length int4, OUT main_data_length int4, OUT block_data_length int4,
  OUT block_fpi_length int4, OUT block_fpi_info text[], OUT description text, OUT block_data bytea, OUT block_fpi_data bytea)
RETURNS SETOF record STRICT LANGUAGE c AS '$libdir/pg_walinspect', 'pg_get_wal_block_info';

/** The processor locks this row and commits, which flushes the WAL and gives decoding nothing. */
CREATE TABLE pg_dsql.wal_flush (id integer PRIMARY KEY);
INSERT INTO pg_dsql.wal_flush VALUES (1);

/**
 * Tells whether `other` may be a subtransaction of this transaction. PostgreSQL does not list these, so the answer is also yes
 * for a released savepoint of another open transaction, if this one has subtransactions too.
 */
CREATE FUNCTION pg_dsql.may_be_subtransaction(other xid, foreign_xids xid[], backend integer) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  own bigint := pg_current_xact_id()::text;
  distance bigint := (other::text::bigint - own) & 4294967295;
BEGIN
  IF other = ANY (foreign_xids) OR distance >= 2147483648 OR pg_xact_status((own + distance)::text::xid8) <> 'in progress' THEN
    RETURN false;
  END IF;
  RETURN (SELECT subxact_count > 0 OR subxact_overflowed FROM pg_stat_get_backend_subxact(backend)) IS NOT FALSE;
END $$;

/** Returns the mode of a lock record, with the names of `pg_get_multixact_members`. */
CREATE FUNCTION pg_dsql.lock_mode(locker xid, description text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  IF description LIKE '%IS_MULTI%' THEN
    RETURN (SELECT mode FROM pg_get_multixact_members(substring(description FROM 'xmax: ([0-9]+)')::xid) WHERE xid = locker
      ORDER BY array_position('{upd,forupd,nokeyupd,fornokeyupd,sh,keysh}', mode) LIMIT 1);
  END IF;
  RETURN CASE
    WHEN description LIKE '%KEYS_UPDATED%' THEN 'forupd'
    WHEN description NOT LIKE '%KEYSHR_LOCK%' THEN 'fornokeyupd'
    WHEN description LIKE '%EXCL_LOCK%' THEN 'sh'
    ELSE 'keysh'
  END;
END $$;

/** Reports the rows that this transaction has locked in `locked`, from the WAL between two positions. */
CREATE FUNCTION pg_dsql.report_row_locks(locked oid[], start_at pg_lsn, end_at pg_lsn, foreign_xids xid[], backend integer)
RETURNS void LANGUAGE plpgsql {{fixedSettings}} SET enable_tidscan = on SET enable_nestloop = on AS $$
DECLARE
  t record;
BEGIN
  IF pg_current_wal_flush_lsn() < end_at THEN PERFORM pg_dsql.ask('flush'); END IF;
  PERFORM pg_stat_clear_snapshot();
  FOR t IN
    WITH locks AS MATERIALIZED (
      SELECT relation, xid, description, format('(%s,%s)', relblocknumber, substring(description FROM 'off: ([0-9]+)'))::tid AS place
        FROM pg_dsql.wal_blocks(start_at, end_at, false) JOIN unnest(locked) AS relation ON relfilenode = pg_relation_filenode(relation)
        WHERE resource_manager = 'Heap' AND record_type = 'LOCK'),
    own AS (
      SELECT relation, array_agg(place) AS places, array_agg(pg_dsql.lock_mode(xid, description)) AS modes FROM locks
        WHERE CASE WHEN xid = pg_current_xact_id()::xid THEN true ELSE pg_dsql.may_be_subtransaction(xid, foreign_xids, backend) END
        GROUP BY relation)
    SELECT * FROM own JOIN pg_dsql.tables USING (relation)
  LOOP
    -- A row that is not visible was changed after it was locked, and its trigger has reported the keys.
    EXECUTE format($query$
      SELECT pg_logical_emit_message(true, '{{prefix}}', json_build_array(mode, $3::text || place::text, row_key, unique_keys)::text)
        FROM unnest($1, $2) AS locks (place, mode)
          LEFT JOIN LATERAL (SELECT %s AS row_key, %s AS unique_keys FROM %s WHERE ctid = locks.place OFFSET 0) AS found ON true
      $query$, t.row_key, t.unique_keys, t.relation::regclass) USING t.places, t.modes, t.relation;
  END LOOP;
EXCEPTION WHEN undefined_file THEN
  -- So much was written since the transaction began that a checkpoint has removed its WAL.
  PERFORM pg_dsql.raise_error('conflict');
END $$;
