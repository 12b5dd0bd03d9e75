/**
 * Continues `WITH asked (id, kind, name)`. Returns rows (id, kind, hexadecimal name) with the uses of names (`stateful-names.ts`)
 * that lead to each use in `asked`. `pg_depend` omits functions of the kind `built-in`, so the stored expression trees are searched
 * for those. It locks no user's table.
 */
objects AS (
  SELECT id, kind, o.* FROM asked, LATERAL (
    SELECT tableoid AS classid, oid FROM pg_proc WHERE proname = name AND kind IN ('call', 'built-in')
    UNION ALL SELECT tableoid, oid FROM pg_class WHERE relname = name AND kind IN ('mention', 'write')
    UNION ALL SELECT tableoid, oid FROM pg_type WHERE typname = name AND kind = 'mention'
      AND NOT EXISTS (SELECT FROM pg_class c WHERE c.oid = typrelid AND relkind <> 'c')
    OFFSET 0) o
),
trees (classid, oid, tree) AS (
  SELECT tableoid, oid, concat(ev_qual, ev_action) FROM pg_rewrite WHERE oid >= {{firstUserOid}}
  UNION ALL SELECT tableoid, oid, concat(polqual, polwithcheck) FROM pg_policy
  UNION ALL SELECT tableoid, oid, adbin::text FROM pg_attrdef
  UNION ALL SELECT tableoid, oid, conbin::text FROM pg_constraint WHERE conbin IS NOT NULL
  UNION ALL SELECT tableoid, oid, tgqual::text FROM pg_trigger WHERE tgqual IS NOT NULL
  UNION ALL SELECT tableoid, oid, typdefaultbin::text FROM pg_type WHERE typdefaultbin IS NOT NULL
  -- Version 13 lacks prosqlbody.
  UNION ALL SELECT tableoid, oid, concat(proargdefaults, CASE WHEN prosrc = '' THEN to_jsonb(p.*) ->> 'prosqlbody' END)
    FROM pg_proc p WHERE oid >= {{firstUserOid}}
),
dependents (id, classid, objid) AS (
  SELECT id, d.* FROM objects o, LATERAL (
    SELECT classid, objid FROM pg_depend WHERE refclassid = o.classid AND refobjid = o.oid OFFSET 0) d
  WHERE o.classid <> 'pg_class'::regclass OR d.classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass)
    OR (kind = 'mention' AND d.classid = 'pg_policy'::regclass)
  UNION SELECT id, t.classid, t.oid FROM trees t, regexp_matches(tree, ':funcid [0-9]+', 'g') found, objects o
    WHERE (SELECT bool_or(kind = 'built-in') FROM asked) AND kind = 'built-in' AND found[1] = ':funcid ' || o.oid
),
relations (id, oid, is_read) AS (
  SELECT id, r.* FROM dependents, LATERAL (
    SELECT ev_class, ev_type = '1' FROM pg_rewrite WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT polrelid, polcmd IN ('r', '*') FROM pg_policy WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT tgrelid, false FROM pg_trigger WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT adrelid, false FROM pg_attrdef WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT conrelid, false FROM pg_constraint WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT indrelid, false FROM pg_index WHERE classid = 'pg_class'::regclass AND indexrelid = objid
    UNION ALL SELECT oid, relkind = 'c' FROM pg_class WHERE tableoid = classid AND oid = objid
    OFFSET 0) r
  UNION SELECT id, inhparent, false FROM objects JOIN pg_inherits ON inhrelid = oid WHERE kind = 'write'
  -- Foreign keys with an action other than NO ACTION and RESTRICT.
  UNION SELECT id, confrelid, false FROM objects o JOIN pg_constraint ON conrelid = o.oid
    WHERE kind = 'write' AND contype = 'f' AND NOT (confupdtype IN ('a', 'r') AND confdeltype IN ('a', 'r'))
),
uses (id, kind, name) AS (
  SELECT id, CASE WHEN is_read AND kind <> 'write' AND relkind <> 'm' THEN 'mention' ELSE 'write' END, relname
    FROM relations JOIN asked USING (id) JOIN pg_class USING (oid)
  UNION SELECT id, u.* FROM dependents, LATERAL (
    SELECT 'call', proname FROM pg_proc WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT 'mention', typname FROM pg_type WHERE tableoid = classid AND oid = objid
    UNION ALL SELECT 'mention', typname FROM pg_constraint c JOIN pg_type t ON t.oid = contypid
      WHERE c.tableoid = classid AND c.oid = objid
    UNION ALL SELECT 'mention', '' WHERE classid IN ('pg_operator'::regclass, 'pg_cast'::regclass) AND NOT EXISTS (
      SELECT FROM pg_depend e WHERE e.classid = dependents.classid AND e.objid = dependents.objid AND deptype = 'e')
    UNION ALL SELECT 'ddl', '' WHERE classid = 'pg_event_trigger'::regclass
    OFFSET 0) u
)
SELECT id, kind, encode(convert_to(name, getdatabaseencoding()), 'hex') FROM uses
