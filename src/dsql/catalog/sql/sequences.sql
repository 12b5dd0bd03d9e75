/**
 * Sequences. Their state is a row of this table, which only actions of the journal change. PostgreSQL's functions are replaced
 * by ones that ask the processor (`sequence-session.ts`). The relation of a sequence only mirrors the row.
 *
 * PostgreSQL fills identity columns without calling a function. Their relations therefore count far from zero, and a trigger
 * replaces these placeholders with values of the sequence.
 */
CREATE TABLE pg_dsql.sequences (
  sequence oid PRIMARY KEY,
  -- ALTER SEQUENCE gives the relation a new file.
  file oid NOT NULL,
  is_identity boolean NOT NULL,
  last_value bigint NOT NULL,
  is_called boolean NOT NULL
);

/** The magnitude above which placeholders begin: arbitrary, so that no application uses the numbers just behind it. */
CREATE FUNCTION pg_dsql.placeholder_start() RETURNS bigint IMMUTABLE RETURN 7318529460817352000;

CREATE TEMPORARY TABLE sequences_view ON COMMIT DROP AS SELECT pg_get_viewdef('pg_sequences') AS definition;
CALL pg_dsql.replace_functions('nextval', 'currval', 'lastval', 'setval', 'pg_sequence_last_value');

CREATE FUNCTION pg_dsql.is_placeholder(sequence regclass, value bigint) RETURNS boolean
  RETURN (SELECT value BETWEEN SYMMETRIC sign(last::numeric) * pg_dsql.placeholder_start() AND last
    FROM pg_dsql.local_pg_sequence_last_value(sequence) AS last);

CREATE FUNCTION pg_dsql.take_value(sequence regclass) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN pg_dsql.ask('nextval', sequence::oid::text, sequence::text, pg_relation_filenode(sequence)::text,
    extract(epoch FROM now())::text);
END $$;

/** Runs one of the public functions with the privileges of `caller`. */
CREATE FUNCTION pg_dsql.use_sequence(operation text, caller name, sequence regclass, value bigint, is_called boolean)
RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  needed text := CASE operation WHEN 'nextval' THEN 'USAGE, UPDATE' WHEN 'setval' THEN 'UPDATE' ELSE 'USAGE, SELECT' END;
BEGIN
  IF operation = 'lastval' THEN RETURN pg_dsql.ask('lastval'); END IF;
  IF has_sequence_privilege(caller, sequence, needed) IS NOT TRUE THEN
    RAISE insufficient_privilege USING MESSAGE = format('permission denied for sequence %s', sequence);
  END IF;
  IF operation IN ('nextval', 'setval') AND current_setting('transaction_read_only')::boolean THEN
    RAISE read_only_sql_transaction USING MESSAGE = format('cannot execute %s() in a read-only transaction', operation);
  END IF;
  CASE operation
    WHEN 'nextval' THEN RETURN pg_dsql.take_value(sequence);
    WHEN 'currval' THEN RETURN pg_dsql.ask('currval', sequence::oid::text, sequence::text);
    WHEN 'setval' THEN RETURN pg_dsql.ask('setval', sequence::oid::text, sequence::text, value::text, is_called::text);
    ELSE RETURN (SELECT s.last_value FROM pg_dsql.sequences s WHERE s.sequence = use_sequence.sequence AND s.is_called);
  END CASE;
END $$;

/** The bodies are parsed now, so callers need no USAGE on `pg_dsql`, and cannot pass another name than their own. */
CREATE FUNCTION pg_catalog.nextval(regclass) RETURNS bigint STRICT
  RETURN pg_dsql.use_sequence('nextval', current_user, $1, NULL, NULL);
CREATE FUNCTION pg_catalog.currval(regclass) RETURNS bigint STRICT
  RETURN pg_dsql.use_sequence('currval', current_user, $1, NULL, NULL);
CREATE FUNCTION pg_catalog.lastval() RETURNS bigint
  RETURN pg_dsql.use_sequence('lastval', current_user, NULL, NULL, NULL);
CREATE FUNCTION pg_catalog.setval(regclass, bigint) RETURNS bigint STRICT
  RETURN pg_dsql.use_sequence('setval', current_user, $1, $2, true);
CREATE FUNCTION pg_catalog.setval(regclass, bigint, boolean) RETURNS bigint STRICT
  RETURN pg_dsql.use_sequence('setval', current_user, $1, $2, $3);
CREATE FUNCTION pg_catalog.pg_sequence_last_value(regclass) RETURNS bigint STRICT
  RETURN pg_dsql.use_sequence('last_value', current_user, $1, NULL, NULL);
DO $$ BEGIN EXECUTE (SELECT 'CREATE OR REPLACE VIEW pg_catalog.pg_sequences AS ' || definition FROM sequences_view); END $$;

CREATE FUNCTION pg_dsql.store_sequence(target oid, value bigint, called boolean) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  has_placeholders boolean;
BEGIN
  UPDATE pg_dsql.sequences SET last_value = value, is_called = called WHERE sequence = target
    RETURNING is_identity INTO STRICT has_placeholders;
  IF NOT has_placeholders THEN PERFORM pg_dsql.local_setval(target, value, called); END IF;
END $$;

/** Applies the action `take-values`: hands out the next `count` values, at least CACHE, but none beyond the bounds. */
CREATE FUNCTION pg_dsql.take_values(action jsonb) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  s record;
  first numeric;
  taken numeric;
BEGIN
  SELECT *, CASE WHEN seqincrement > 0 THEN seqmax ELSE seqmin END AS bound INTO s
    FROM pg_dsql.sequences JOIN pg_sequence ON seqrelid = sequence WHERE sequence = to_regclass(action ->> 'sequence');
  IF NOT FOUND THEN RETURN '{}'; END IF;
  first := s.last_value::numeric + CASE WHEN s.is_called THEN s.seqincrement ELSE 0 END;
  IF first NOT BETWEEN s.seqmin AND s.seqmax THEN
    IF NOT s.seqcycle THEN
      RAISE sequence_generator_limit_exceeded USING MESSAGE = format('nextval: reached %s value of sequence "%s" (%s)',
        CASE WHEN s.seqincrement > 0 THEN 'maximum' ELSE 'minimum' END,
        (SELECT relname FROM pg_class WHERE oid = s.sequence), s.bound);
    END IF;
    first := CASE WHEN s.seqincrement > 0 THEN s.seqmin ELSE s.seqmax END;
  END IF;
  taken := least(greatest((action ->> 'count')::bigint, s.seqcache), div(s.bound - first, s.seqincrement) + 1);
  PERFORM pg_dsql.store_sequence(s.sequence, (first + (taken - 1) * s.seqincrement)::bigint, true);
  RETURN jsonb_build_object('oid', s.sequence::text, 'first', first::text, 'count', taken::text, 'increment', s.seqincrement::text);
END $$;

/** Applies the action `set-value`. */
CREATE FUNCTION pg_dsql.set_value(action jsonb) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  s record;
  value bigint := action ->> 'value';
BEGIN
  SELECT * INTO s FROM pg_sequence WHERE seqrelid = to_regclass(action ->> 'sequence');
  IF NOT FOUND THEN RETURN '{}'; END IF;
  IF value NOT BETWEEN s.seqmin AND s.seqmax THEN
    RAISE numeric_value_out_of_range USING MESSAGE = format('setval: value %s is out of bounds for sequence "%s" (%s..%s)',
      value, (SELECT relname FROM pg_class WHERE oid = s.seqrelid), s.seqmin, s.seqmax);
  END IF;
  PERFORM pg_dsql.store_sequence(s.seqrelid, value, (action ->> 'isCalled')::boolean);
  RETURN jsonb_build_object('oid', s.seqrelid::text);
END $$;

/** Takes over the sequences that DDL has created, altered or dropped. */
CREATE FUNCTION pg_dsql.reconcile_sequences() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  s record;
  state record;
BEGIN
  DELETE FROM pg_dsql.sequences WHERE NOT EXISTS (SELECT FROM pg_sequence WHERE seqrelid = sequence);
  FOR s IN
    SELECT q.*, c.relfilenode, known.last_value, known.is_called,
        EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'i') AS is_identity
      FROM pg_sequence q JOIN pg_dsql.user_relations c ON c.oid = q.seqrelid
        LEFT JOIN pg_dsql.sequences known ON known.sequence = c.oid
      WHERE known.file IS DISTINCT FROM c.relfilenode
  LOOP
    EXECUTE format('SELECT last_value, is_called FROM %s', s.seqrelid::regclass) INTO state;
    -- Only CREATE and RESTART leave a relation that was not called; otherwise the row stays valid.
    IF state.is_called THEN
      state.last_value := s.last_value;
      state.is_called := s.is_called;
    END IF;
    IF state.last_value NOT BETWEEN s.seqmin AND s.seqmax THEN
      RAISE invalid_parameter_value USING MESSAGE = format('the value of the sequence (%s) must be within its bounds', state.last_value);
    END IF;
    INSERT INTO pg_dsql.sequences VALUES (s.seqrelid, s.relfilenode, s.is_identity, state.last_value, state.is_called)
      ON CONFLICT (sequence) DO UPDATE SET file = excluded.file, last_value = excluded.last_value, is_called = excluded.is_called;
    CONTINUE WHEN NOT s.is_identity;
    IF s.seqtypid <> 'bigint'::regtype THEN
      PERFORM pg_dsql.refuse('identity column type must be bigint', 'Aurora DSQL has no other identity columns.');
    END IF;
    -- Each session takes one cache of placeholders, and these bounds leave room for a billion sessions.
    IF (CASE WHEN s.seqincrement > 0 THEN s.seqmax ELSE -s.seqmin::numeric END) < 9e18 OR abs(s.seqincrement::numeric * s.seqcache) > 1e9 THEN
      PERFORM pg_dsql.refuse('these options of an identity column are not supported',
        'It must count towards the end of bigint, and INCREMENT times CACHE must be at most 1,000,000,000. Use a sequence and DEFAULT nextval() instead.');
    END IF;
    PERFORM pg_dsql.local_setval(s.seqrelid, (sign(s.seqincrement::numeric) * pg_dsql.placeholder_start())::bigint);
  END LOOP;
END $$;
