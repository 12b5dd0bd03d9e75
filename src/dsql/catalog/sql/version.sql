/** The last step of an installation and of an upgrade. The first version had no number. */
CREATE OR REPLACE FUNCTION pg_dsql.catalog_version() RETURNS integer IMMUTABLE RETURN {{version}};

DROP FUNCTION IF EXISTS pg_dsql.is_local_error;
UPDATE pg_dsql.tables SET signature = NULL;
SELECT pg_dsql.reconcile_tables();

REVOKE ALL ON ALL ROUTINES IN SCHEMA pg_dsql FROM PUBLIC;
GRANT EXECUTE ON FUNCTION pg_dsql.use_sequence TO PUBLIC;
