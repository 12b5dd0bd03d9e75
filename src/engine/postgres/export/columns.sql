/** Columns of tables. `information_schema.columns` has the same functions, and names types in the same way. */
SELECT a.attrelid::int8::text AS id, a.attname AS name, quote_ident(a.attname) AS quoted,
  CASE WHEN t.typnamespace = 'pg_catalog'::regnamespace THEN t.typname END AS type,
  CASE
    WHEN b.typelem <> 0 AND b.typlen = -1 THEN 'ARRAY'
    WHEN b.typnamespace = 'pg_catalog'::regnamespace THEN format_type(b.oid, NULL)
    ELSE 'USER-DEFINED'
  END AS "originalType",
  coalesce(information_schema._pg_char_max_length(b.oid, a.atttypmod), 0)::int4 AS "charsMax",
  coalesce(information_schema._pg_numeric_precision(b.oid, a.atttypmod), 0)::int4 AS precision,
  coalesce(information_schema._pg_datetime_precision(b.oid, a.atttypmod), 0)::int4 AS "timePrecision"
FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid JOIN pg_type t ON t.oid = a.atttypid
  JOIN pg_type b ON b.oid = CASE t.typtype WHEN 'd' THEN t.typbasetype ELSE t.oid END
WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p') AND NOT c.relispartition
ORDER BY a.attrelid, a.attnum
