/**
 * Requests of a backend to its processor (`request-server.ts`). They escape the transaction and its snapshot. The functions of
 * dblink are declared without the extension, which users would see.
 */
CREATE FUNCTION pg_dsql.dblink_connect(text, text) RETURNS text STRICT LANGUAGE c AS '$libdir/dblink';
CREATE FUNCTION pg_dsql.dblink_exec(text, text) RETURNS text STRICT LANGUAGE c AS '$libdir/dblink';
CREATE FUNCTION pg_dsql.dblink_get_connections() RETURNS text[] LANGUAGE c AS '$libdir/dblink';

/** The connection string of this processor's request server. The table is unlogged, because each server has its own row. */
CREATE UNLOGGED TABLE pg_dsql.request_server (address text PRIMARY KEY);

/** Sends a request and returns the answer. dblink cannot be interrupted, so slow requests are answered with `pending`. */
CREATE FUNCTION pg_dsql.ask(VARIADIC request text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  answer text;
BEGIN
  IF current_setting('session_replication_role') = 'replica' THEN
    PERFORM pg_dsql.refuse('a ddl statement cannot use sequences', 'Every query processor runs the statement.');
  END IF;
  IF pg_dsql.dblink_get_connections() IS NULL THEN
    SELECT pg_dsql.dblink_connect('processor', address) INTO answer FROM pg_dsql.request_server;
    IF NOT FOUND THEN PERFORM pg_dsql.raise_error('unavailable'); END IF;
  END IF;
  answer := pg_dsql.dblink_exec('processor', to_json(request)::text);
  WHILE answer = 'pending' LOOP
    answer := pg_dsql.dblink_exec('processor', '["continue"]');
  END LOOP;
  RETURN answer;
END $$;

CREATE FUNCTION sys.current_session_id() RETURNS text SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  RETURN pg_dsql.ask('session');
