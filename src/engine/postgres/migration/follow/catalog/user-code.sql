/**
 * The tables of `$1` whose writer runs code that a user has chosen, with `session_replication_role = replica` and a value for each
 * column. Triggers count if `$2`. Built-in functions count if they can have effects or run queries.
 * The superuser's own code is trusted if `$3`: the superusers of an import's source become ordinary users.
 *
 * Domains, casts, ranges and partition keys are not traced to single tables: they count for all that could reach one of them.
 */
WITH expressions (relation, tree) AS (
  SELECT conrelid, conbin::text FROM pg_constraint WHERE conbin IS NOT NULL
  UNION ALL SELECT indrelid, concat(indexprs, indpred) FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
  UNION ALL SELECT adrelid, adbin::text FROM pg_attrdef JOIN pg_attribute a ON (attrelid, attnum) = (adrelid, adnum) WHERE {{isGenerated}}
  UNION ALL SELECT stxrelid, to_jsonb(s) ->> 'stxexprs' FROM pg_statistic_ext s
  UNION ALL SELECT 0, partexprs::text FROM pg_partitioned_table
), calls (relation, function) AS (
  SELECT relation, found[1]::oid FROM expressions, regexp_matches(tree, ':(?:op)?funcid (\d+)', 'g') AS found
  UNION SELECT 0, rngsubdiff::oid FROM pg_range
  UNION SELECT 0, castfunc FROM pg_cast k WHERE k.oid >= {{firstUserOid}} AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_cast'::regclass AND objid = k.oid AND deptype = 'e')
), unsafe AS (
  SELECT relation, p.oid::regproc::text AS name, r.rolsuper AS "isOfSuperuser"
    FROM calls JOIN pg_proc p ON p.oid = function JOIN pg_language l ON l.oid = p.prolang JOIN pg_roles r ON r.oid = p.proowner
    WHERE CASE WHEN p.oid < {{firstUserOid}} THEN p.provolatile = 'v' OR p.proname ~ '_to_xml|^pg_(?!column_size)'
      -- pg_partman's constraints, which compare a text with constants. Users own these functions, so their names prove nothing.
      WHEN l.lanname = 'plpgsql' AND oidvectortypes(p.proargtypes) = 'text' AND p.pronargdefaults = 0 AND p.prorettype = 'bool'::regtype
        AND coalesce(p.proconfig = '{"search_path=pg_catalog, pg_temp"}', true) AND trim(regexp_replace(p.prosrc, '\s+', ' ', 'g'))
          ~ $body$^DECLARE v_result boolean; BEGIN SELECT p_\w+ IN \('[\w-]+'(, ?'[\w-]+')*\) INTO v_result; RETURN v_result; END\Z$body$ THEN false
      ELSE p.provolatile <> 'i' OR l.lanname NOT IN ('c', 'internal') END
)
SELECT c.oid, 'function ' || u.name AS code FROM pg_class c JOIN pg_roles r ON r.oid = c.relowner, unsafe u
  WHERE c.oid = ANY ($1) AND NOT ($3 AND r.rolsuper AND (u.relation = 0 OR u."isOfSuperuser"))
    AND (u.relation = c.oid OR u.relation = 0 AND (c.relispartition OR c.oid IN (SELECT relation FROM expressions)
      OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND atttypid >= {{firstUserOid}})))
UNION ALL SELECT ev_class, 'rule ' || rulename FROM pg_rewrite WHERE ev_class = ANY ($1) AND ev_enabled IN ('A', 'R')
UNION ALL SELECT tgrelid, 'trigger ' || tgname FROM pg_trigger WHERE $2 AND tgrelid = ANY ($1) AND tgenabled IN ('A', 'R')
  AND NOT {{isGuardTrigger}}
