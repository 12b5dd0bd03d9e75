/** Tables of users, without partitions, and what rows can be read from. Foreign tables would be read from other servers. */
SELECT c.oid::int8::text AS id, n.nspname AS schema, c.relname AS name, c.relpersistence AS persistence,
  ARRAY(
    SELECT format('%I.%I', pn.nspname, p.relname)
    FROM pg_partition_tree(c.oid) t JOIN pg_class p ON p.oid = t.relid JOIN pg_namespace pn ON pn.oid = p.relnamespace
    WHERE c.relkind = 'p' AND t.isleaf AND p.relkind = 'r' ORDER BY 1
  ) AS partitions,
  CASE c.relkind
    WHEN 'r' THEN pg_table_size(c.oid)
    ELSE (SELECT coalesce(sum(pg_table_size(t.relid)), 0) FROM pg_partition_tree(c.oid) t WHERE t.isleaf)
  END::float8 AS bytes,
  format('%I.%I', n.nspname, c.relname) AS self
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
  AND n.nspname <> 'information_schema' AND n.nspname NOT LIKE 'pg\_%'
ORDER BY 2, 3
