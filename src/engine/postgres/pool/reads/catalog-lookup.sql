/**
 * Continues `WITH asked (id, kind, name)`. Returns rows (id, kind, hexadecimal text) with what the objects of each name need:
 * `nothing`, the `writer`, what a function's `body` needs, or another name. A `sequence`, a `volatile body` and an
 * `opaque` function need the writer too. `code` marks a user's function, view or policy, and `version` is `name-version.sql`.
 * The kinds of names:
 *
 * - `relation`: a relation or a type
 * - `function`, `operator`
 * - `field`: the `f` of `t.f`, which may call `f(t)`
 * - `casts`: all casts
 * - `implied`: the casts and operators that a statement can use without naming them, as in IN, LIKE and ORDER BY
 * - `support`: a function of a domain, an operator class or a range type, which any value may lead to
 *
 * It runs in clients' transactions, so it must neither fail nor wait. Therefore it searches the stored expression trees:
 * `pg_get_viewdef` would lock tables, and `pg_depend` omits built-in functions. `OFFSET 0` keeps lookups on their indexes.
 */
relations AS (
  SELECT id, c.* FROM asked, LATERAL (
    SELECT oid, relkind, relpersistence, relrowsecurity FROM pg_catalog.pg_class WHERE relname = name OFFSET 0) c
  WHERE kind = 'relation'
),
types AS (
  SELECT id, kind, t.* FROM asked, LATERAL (
    SELECT oid, typbasetype, typelem FROM pg_catalog.pg_type WHERE typname = name OFFSET 0) t
),
functions AS (
  SELECT id, p.* FROM asked, LATERAL (
    SELECT p.tableoid, p.oid, prosrc, proargdefaults, prorettype, COALESCE(proallargtypes, proargtypes::pg_catalog.oid[]) AS argtypes,
      -- Version 13 lacks this column.
      CASE WHEN prosrc = '' THEN pg_catalog.to_jsonb(p.*) ->> 'prosqlbody' END AS sqlbody,
      CASE
        WHEN p.oid < {{firstUserOid}} OR pronamespace = {{catalogOid}} OR lanname = ANY ('{c,internal}') THEN CASE
          WHEN provolatile = 'v' AND proname !~ '{{volatileOnReader}}' THEN 'writer'
          WHEN proname ~ '{{stableOnWriter}}' THEN 'writer'
          ELSE 'nothing' END
        WHEN pg_catalog.octet_length(prosrc) > {{bodyBytesMax}} THEN 'opaque'
        WHEN lanname = ANY ('{sql,plpgsql}') THEN CASE WHEN provolatile = 'v' THEN 'volatile body' ELSE 'body' END
        WHEN provolatile = 'i' THEN 'writer'
        ELSE 'opaque'
      END AS needs
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
    WHERE proname = name AND (kind <> 'field' OR (pronargs > 0 AND (pronargs - pronargdefaults) < 2)) OFFSET 0) p
  WHERE kind = ANY ('{function,field,support}')
),
trees (id, tree) AS (
  SELECT id, (SELECT ev_action::pg_catalog.text FROM pg_catalog.pg_rewrite WHERE ev_class = r.oid AND rulename = '_RETURN')
    FROM relations r WHERE relkind = 'v'
  UNION ALL SELECT id, polqual::pg_catalog.text FROM relations r JOIN pg_catalog.pg_policy ON polrelid = r.oid
    WHERE relrowsecurity AND polcmd = ANY ('{r,*}')
  UNION ALL SELECT id, conbin::pg_catalog.text FROM types t JOIN pg_catalog.pg_constraint ON contypid = t.oid WHERE typbasetype > 0 AND kind = 'relation'
  UNION ALL SELECT id, pg_catalog.concat(proargdefaults, sqlbody) FROM functions WHERE oid >= {{firstUserOid}}
),
nodes (id, field, oid) AS (
  SELECT DISTINCT id, pg_catalog.split_part(found[1], ' ', 1), pg_catalog.split_part(found[1], ' ', 2)::pg_catalog.oid FROM trees,
    pg_catalog.regexp_matches(tree, ':(?:relid|funcid|opfuncid|aggfnoid|winfnoid|resulttype) [0-9]+', 'g') found
),
used_functions (id, oid) AS (
  SELECT id, oid FROM nodes WHERE field <> ALL ('{:relid,:resulttype}')
  UNION ALL SELECT id, pg_catalog.unnest(ARRAY[aggtransfn, aggfinalfn, aggcombinefn, aggmtransfn, aggminvtransfn, aggmfinalfn])
    FROM functions f JOIN pg_catalog.pg_aggregate ON aggfnoid = f.oid WHERE f.oid >= {{firstUserOid}}
  UNION ALL SELECT id, oprcode FROM asked, pg_catalog.pg_operator WHERE oid >= {{firstUserOid}}
    AND ((kind = 'operator' AND oprname = name) OR (kind = 'implied' AND oprname = ANY ('{=,<>,<,<=,>,>=,~~,!~~,~~*,!~~*,~,!~}')))
  UNION ALL SELECT id, castfunc FROM asked, pg_catalog.pg_cast WHERE oid >= {{firstUserOid}}
    AND (kind = 'casts' OR (kind = 'implied' AND castcontext <> 'e'))
),
support_functions (oid) AS (
  SELECT amproc::pg_catalog.oid FROM pg_catalog.pg_amproc WHERE oid >= {{firstUserOid}}
  UNION SELECT (SELECT oprcode FROM pg_catalog.pg_operator o WHERE o.oid = amopopr) FROM pg_catalog.pg_amop WHERE oid >= {{firstUserOid}}
  UNION SELECT rngsubdiff FROM pg_catalog.pg_range
  UNION SELECT found[1]::pg_catalog.oid FROM pg_catalog.pg_constraint,
    pg_catalog.regexp_matches(conbin::pg_catalog.text, 'funcid ([0-9]+)', 'g') found WHERE contypid >= {{firstUserOid}}
),
used_types (id, oid) AS (
  SELECT id, oid FROM nodes WHERE field = ':resulttype'
  UNION ALL SELECT id, GREATEST(typbasetype, typelem) FROM types WHERE kind = 'relation'
  UNION ALL SELECT id, pg_catalog.unnest(pg_catalog.array_append(argtypes, prorettype)) FROM functions
  UNION ALL SELECT id, atttypid FROM relations r JOIN pg_catalog.pg_attribute ON attrelid = r.oid WHERE relkind = 'c'
),
needs (id, kind, text) AS (
  SELECT id, needs, CASE WHEN needs ~ 'body' THEN prosrc END FROM functions
  UNION ALL SELECT id, 'writer', NULL FROM asked WHERE name IS NULL
  UNION ALL SELECT id, CASE WHEN relkind = 'S' THEN 'sequence' WHEN relpersistence <> 'p' OR relkind = 'f' THEN 'writer' ELSE 'nothing' END, NULL
    FROM relations
  UNION ALL SELECT id, 'writer', NULL FROM trees WHERE pg_catalog.strpos(tree, '{ROWMARKCLAUSE') > 0
  -- Parentheses also follow types and keywords.
  UNION ALL SELECT id, 'nothing', NULL FROM types WHERE kind = 'function'
  UNION ALL SELECT id, 'nothing', NULL FROM asked WHERE kind = 'function' AND name = ANY (ARRAY(SELECT word FROM pg_catalog.pg_get_keywords()))
  UNION ALL SELECT id, 'relation', (SELECT relname FROM pg_catalog.pg_class c WHERE c.oid = inhrelid
      AND (relhassubclass OR relpersistence <> 'p' OR relkind = 'f'))
    FROM relations r JOIN pg_catalog.pg_inherits ON inhparent = r.oid
  UNION ALL SELECT id, 'relation', (SELECT relname FROM pg_catalog.pg_class c WHERE c.oid = n.oid) FROM nodes n WHERE field = ':relid'
  UNION ALL SELECT id, 'relation', (SELECT typname FROM pg_catalog.pg_type t WHERE t.oid = u.oid) FROM used_types u WHERE oid >= {{firstUserOid}}
  UNION ALL SELECT id, 'function', (SELECT proname FROM pg_catalog.pg_proc p WHERE p.oid = u.oid) FROM used_functions u
  UNION ALL SELECT id, 'support', pg_catalog.unnest(ARRAY(SELECT (SELECT proname FROM pg_catalog.pg_proc p WHERE p.oid = s.oid AND probin IS NULL)
    FROM support_functions s WHERE oid >= {{firstUserOid}})) FROM asked WHERE kind = 'implied'
  UNION ALL SELECT id, 'code', NULL FROM relations WHERE oid >= {{firstUserOid}} AND (relkind = 'v' OR relrowsecurity)
  UNION ALL SELECT id, 'code', NULL FROM functions f WHERE needs = 'body'
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend WHERE classid = f.tableoid AND objid = f.oid AND deptype = 'e' OFFSET 0)
  UNION ALL SELECT id, 'version', {{version}}::pg_catalog.text FROM asked
)
SELECT DISTINCT id, kind, pg_catalog.encode(pg_catalog.convert_to(text, pg_catalog.getdatabaseencoding()), 'hex') FROM needs
