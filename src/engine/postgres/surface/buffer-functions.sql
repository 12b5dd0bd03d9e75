/** The functions of `pg_buffercache` and `pg_prewarm` for warm starts (`../warming`), so that no database needs these extensions. */

CREATE OR REPLACE FUNCTION pg_catalog.borealis_buffers(OUT buffer integer, OUT filenode oid, OUT tablespace oid, OUT database oid, OUT fork smallint,
    OUT page bigint, OUT is_dirty boolean, OUT usage_count smallint) RETURNS SETOF record LANGUAGE c AS '$libdir/pg_buffercache', 'pg_buffercache_pages';
COMMENT ON FUNCTION pg_catalog.borealis_buffers IS 'Lists the shared buffers, for warm starts';

CREATE OR REPLACE FUNCTION pg_catalog.borealis_prewarm(relation regclass, mode text, fork text, first_page bigint, last_page bigint) RETURNS bigint
  LANGUAGE c AS '$libdir/pg_prewarm', 'pg_prewarm';
COMMENT ON FUNCTION pg_catalog.borealis_prewarm IS 'Loads pages into the shared buffers, for warm starts';
