/**
 * An expression of `kind` and `name` that changes with the definitions that `catalog-lookup.sql` reads for them; null if there are
 * none. A relation counts by its OID, as TRUNCATE and GRANT also change its `xmin`. The `implied` objects are too many to read for
 * each query.
 */
(SELECT pg_catalog.sum(version::pg_catalog.int8) FROM (
  SELECT xmin::pg_catalog.text FROM pg_catalog.pg_proc WHERE kind = ANY ('{function,field,support}') AND proname = name
  UNION ALL SELECT v.* FROM pg_catalog.pg_class c, LATERAL (
    SELECT c.oid::pg_catalog.text
    UNION ALL SELECT xmin::pg_catalog.text FROM pg_catalog.pg_rewrite WHERE relkind = 'v' AND ev_class = c.oid
    UNION ALL SELECT xmin::pg_catalog.text FROM pg_catalog.pg_policy WHERE relrowsecurity AND polrelid = c.oid
    OFFSET 0) v WHERE kind = 'relation' AND relname = name
  UNION ALL SELECT xmin::pg_catalog.text FROM pg_catalog.pg_operator WHERE kind = 'operator' AND oprname = name AND oid >= {{firstUserOid}}
  UNION ALL SELECT xmin::pg_catalog.text FROM pg_catalog.pg_cast WHERE kind = 'casts' AND oid >= {{firstUserOid}}
) versions (version))
