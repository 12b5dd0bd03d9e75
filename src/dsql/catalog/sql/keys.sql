/**
 * The keys of rows. Each table has a generated trigger, which reports the keys of every changed row as a logical message
 * (`key-messages.ts`). A rolled back savepoint takes its messages along.
 *
 * A key is the table's number, a letter for its kind, and a hash from the type's hash operator class. Values that are equal
 * therefore have the same key, however they are written. A collision only causes a needless conflict.
 */
CREATE TABLE pg_dsql.tables (
  relation oid PRIMARY KEY,
  -- Unlike the OID, it is the same on all servers.
  number bigint NOT NULL,
  signature text,
  -- Expressions on the columns of the table.
  row_key text,
  unique_keys text
);

/** The settings under which values are printed, and expressions are printed and parsed. */
CREATE FUNCTION pg_dsql.fixed_settings() RETURNS text IMMUTABLE RETURN {{fixedSettingsText}};

CREATE FUNCTION pg_dsql.base_type(type oid) RETURNS regtype STABLE LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT CASE typtype WHEN 'd' THEN pg_dsql.base_type(typbasetype) ELSE oid END FROM pg_type WHERE oid = type);
END $$;

/** Returns the type of the single values in a type, which may be an array or a domain. */
CREATE FUNCTION pg_dsql.scalar_type(type oid) RETURNS regtype STABLE LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT CASE typcategory WHEN 'A' THEN pg_dsql.scalar_type(typelem) ELSE oid END
    FROM pg_type WHERE oid = pg_dsql.base_type(type));
END $$;

/** The key columns of indexes. `hashed` is the form in which a value is hashed. */
CREATE VIEW pg_dsql.index_columns AS
  SELECT indexrelid AS index, place, value, type,
      CASE
        -- The index compares without trailing blanks, also if the column is text.
        WHEN opcintype = 'bpchar'::regtype THEN value || '::bpchar'
        -- The hash of numeric ignores the sign, and that of bigint has only 32 bits.
        WHEN type = 'numeric'::regtype THEN format('trim_scale(%s)::text', value)
        WHEN type = 'bigint'::regtype THEN value || '::text'
        -- These types have no hash, but equal values print alike.
        WHEN pg_dsql.scalar_type(type) = ANY ('{money,bit,varbit,tsvector,tsquery}'::regtype[]) THEN value || '::text'
        ELSE value
      END AS hashed
    FROM pg_index
      CROSS JOIN generate_series(1, indnkeyatts) AS place
      JOIN pg_opclass class ON class.oid = indclass[place - 1]
      JOIN pg_attribute a ON (a.attrelid, a.attnum) = (
        CASE indkey[place - 1] WHEN 0 THEN indexrelid ELSE indrelid END, coalesce(nullif(indkey[place - 1], 0), place))
      CROSS JOIN format('(%s)', pg_get_indexdef(indexrelid, place, false)) AS value
      CROSS JOIN pg_dsql.base_type(a.atttypid) AS type;

CREATE FUNCTION pg_dsql.key_expression(prefix text, hashed text) RETURNS text IMMUTABLE
  RETURN format('%L || hash_record_extended(ROW(%s), 0)::text', prefix, hashed);

/** The indexes that writes maintain, with expressions for their key and its size. */
CREATE VIEW pg_dsql.indexes AS
  SELECT indrelid AS relation, relname AS name, indisunique AS is_unique, indisprimary AS is_primary,
      indexprs IS NULL AND indpred IS NULL AS is_plain, coalesce(pg_get_expr(indpred, indrelid), 'true') AS predicate,
      CASE WHEN indnullsnotdistinct THEN 'true' ELSE format('num_nulls(%s) = 0', key.list) END AS has_key, key.hashed, key.size
    FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid, LATERAL (
      SELECT string_agg(value, ', ' ORDER BY place) AS list, string_agg(hashed, ', ' ORDER BY place) AS hashed,
          CASE WHEN bool_or(typlen < 0) THEN string_agg(format('coalesce(%s(%s), 0)',
            CASE WHEN type = ANY ('{text,varchar,bpchar,bytea}'::regtype[]) THEN 'octet_length' ELSE 'pg_column_size' END,
            value), ' + ') END AS size
        FROM pg_dsql.index_columns JOIN pg_type ON pg_type.oid = type WHERE index = indexrelid) AS key
    WHERE indisready;

/** Returns an expression that names the limit that a row exceeds, or is null. Values count as they are stored: compressed, with a header of 4 bytes. */
CREATE FUNCTION pg_dsql.size_expression(target oid) RETURNS text STABLE LANGUAGE plpgsql AS $$
BEGIN
  RETURN concat('CASE WHEN false THEN NULL::text',
    (SELECT string_agg(format(' WHEN CASE WHEN %s THEN %s END > %s THEN ''keyBytes''', predicate, size, pg_dsql.limit_of('keyBytes')), '')
      FROM pg_dsql.indexes WHERE relation = target AND size IS NOT NULL),
    (SELECT format(' WHEN greatest(%s) > %s THEN ''columnBytes'' WHEN %s > %s THEN ''rowBytes''',
        string_agg(size, ', '), pg_dsql.limit_of('columnBytes') + 4, string_agg(size, ' + '), pg_dsql.limit_of('rowBytes'))
      FROM pg_attribute, format('coalesce(pg_column_size(%I), 0)', attname) AS size
      WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND attlen < 0 HAVING count(*) > 0),
    ' END');
END $$;

/** Creates a row trigger that tools do not show and ALTER TABLE cannot disable. Its name sorts before those of users. */
CREATE FUNCTION pg_dsql.create_trigger(target regclass, purpose text, events text, settings text, body text)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  function_name text := format('pg_dsql.%s_of_%s()', purpose, target::oid);
  trigger_name text := chr(1) || purpose;
BEGIN
  EXECUTE format('CREATE FUNCTION %s RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER %s AS %L', function_name, settings, body);
  EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', function_name);
  EXECUTE format('CREATE TRIGGER %I %s ON %s FOR EACH ROW EXECUTE FUNCTION %s', trigger_name, events, target, function_name);
  UPDATE pg_trigger SET tgisinternal = true WHERE tgrelid = target AND tgname = trigger_name;
END $$;

CREATE FUNCTION pg_dsql.drop_triggers(target oid) RETURNS void LANGUAGE plpgsql SET client_min_messages = warning AS $$
BEGIN
  EXECUTE format('DROP FUNCTION IF EXISTS pg_dsql.keys_of_%1$s(), pg_dsql.identity_of_%1$s() CASCADE', target);
END $$;

CREATE FUNCTION pg_dsql.create_key_trigger(target regclass) RETURNS void LANGUAGE plpgsql AS $create$
DECLARE
  t pg_dsql.tables;
  prints_values boolean;
BEGIN
  UPDATE pg_dsql.tables SET
      row_key = pg_dsql.key_expression(number || 'r', coalesce(
        (SELECT hashed FROM pg_dsql.indexes WHERE relation = target AND is_primary),
        (SELECT format('ROW(%s)::text', string_agg(quote_ident(attname), ', ' ORDER BY attnum))
          FROM pg_attribute WHERE attrelid = target AND attnum > 0 AND NOT attisdropped))),
      -- The predicate is tested first, because the expressions of an index may fail on other rows.
      unique_keys = (SELECT format('ARRAY[%s]::text[]', string_agg(
          format('CASE WHEN %s THEN CASE WHEN %s THEN %s END END', predicate, has_key,
            pg_dsql.key_expression(number || CASE WHEN is_plain THEN 'k' ELSE 'x' END || place || ':', hashed)), ', ' ORDER BY place))
        FROM (SELECT *, row_number() OVER (ORDER BY name) AS place FROM pg_dsql.indexes WHERE relation = target AND is_unique) AS i)
    WHERE relation = target RETURNING * INTO STRICT t;
  -- Settings cost time for each row, and plain keys do not depend on them.
  SELECT bool_or(is_primary) IS NOT TRUE OR bool_or(NOT is_plain) OR EXISTS (
      SELECT FROM pg_attribute WHERE attrelid = target AND pg_dsql.scalar_type(atttypid) = 'money'::regtype)
    INTO prints_values FROM pg_dsql.indexes WHERE relation = target;
  PERFORM pg_dsql.create_trigger(target, 'keys', 'AFTER INSERT OR UPDATE OR DELETE',
    CASE WHEN prints_values THEN pg_dsql.fixed_settings() ELSE 'SET search_path = pg_catalog, pg_temp' END, format($body$
      #variable_conflict use_column
      DECLARE
        row_key text;
        old_keys text[];
        new_keys text[];
        exceeded text;
        changes integer := coalesce(nullif(current_setting('dsql.changed_rows', true), ''), '0')::integer + 1;
      BEGIN
        -- The commit checks this limit too, because users can change the setting.
        IF set_config('dsql.changed_rows', changes::text, true)::integer > %4$s THEN
          PERFORM pg_dsql.raise_error('transactionRows');
        END IF;
        IF TG_OP <> 'INSERT' THEN SELECT %1$s, %2$s INTO row_key, old_keys FROM (SELECT OLD.*) AS source; END IF;
        IF TG_OP <> 'DELETE' THEN SELECT %2$s, %3$s INTO new_keys, exceeded FROM (SELECT NEW.*) AS source; END IF;
        IF exceeded IS NOT NULL THEN PERFORM pg_dsql.raise_error(exceeded); END IF;
        exceeded := pg_logical_emit_message(true, '{{prefix}}',
          json_build_array('change', TG_RELID::text || OLD.ctid::text, row_key, old_keys, new_keys)::text);
        RETURN NULL;
      END $body$, t.row_key, t.unique_keys, pg_dsql.size_expression(target), pg_dsql.limit_of('transactionRows')));
END $create$;

/** Creates the trigger that replaces the placeholders in identity columns (`sequences.sql`). */
CREATE FUNCTION pg_dsql.create_identity_trigger(target regclass) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_dsql.create_trigger(target, 'identity', 'BEFORE INSERT OR UPDATE', 'SET search_path = pg_catalog, pg_temp',
      'BEGIN ' || string_agg(format($body$
        IF NEW.%1$I NOT BETWEEN -%3$s AND %3$s AND NEW.%1$I IS DISTINCT FROM OLD.%1$I THEN
          IF pg_dsql.is_placeholder(%2$s, NEW.%1$I) THEN NEW.%1$I := pg_dsql.take_value(%2$s); END IF;
        END IF;$body$, attname, pg_get_serial_sequence(target::text, attname)::regclass::oid, pg_dsql.placeholder_start()),
        '' ORDER BY attnum) || ' RETURN NEW; END')
    FROM pg_attribute WHERE attrelid = target AND attidentity <> '' AND NOT attisdropped HAVING count(*) > 0;
END $$;

/** Signatures of all tables, which change with each catalog row that their triggers depend on. */
CREATE VIEW pg_dsql.table_signatures AS
  SELECT relation, count(*) || ':' || sum(xmin::text::bigint) AS signature FROM (
      SELECT attrelid, xmin FROM pg_attribute
      UNION ALL SELECT tgrelid, xmin FROM pg_trigger
      UNION ALL SELECT indrelid, xmin FROM pg_index
      UNION ALL SELECT indrelid, c.xmin FROM pg_index JOIN pg_class c ON c.oid = indexrelid
      -- Expressions name domains, with their schemas.
      UNION ALL SELECT indrelid, unnest(ARRAY[t.xmin, n.xmin]) FROM pg_index
        JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = indexrelid AND refclassid = 'pg_type'::regclass
        JOIN pg_type t ON t.oid = refobjid JOIN pg_namespace n ON n.oid = typnamespace
    ) AS catalog_rows (relation, xmin)
    WHERE relation >= 16384 GROUP BY relation;

/** Gives the tables that DDL has created or altered their triggers, and forgets those that it has dropped. */
CREATE FUNCTION pg_dsql.reconcile_tables() RETURNS void LANGUAGE plpgsql {{fixedSettings}} AS $$
DECLARE
  target oid;
  changed oid[];
BEGIN
  FOR target IN DELETE FROM pg_dsql.tables WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = relation) RETURNING relation LOOP
    PERFORM pg_dsql.drop_triggers(target);
  END LOOP;
  INSERT INTO pg_dsql.tables (relation, number)
    SELECT oid, (SELECT coalesce(max(number), 0) FROM pg_dsql.tables) + row_number() OVER (ORDER BY oid::regclass::text COLLATE "C")
      FROM pg_dsql.user_relations WHERE relkind = 'r' AND oid NOT IN (SELECT relation FROM pg_dsql.tables);
  changed := ARRAY(SELECT relation FROM pg_dsql.tables t JOIN pg_dsql.table_signatures s USING (relation)
    WHERE t.signature IS DISTINCT FROM s.signature);
  FOREACH target IN ARRAY changed LOOP
    PERFORM pg_dsql.drop_triggers(target);
    PERFORM pg_dsql.create_key_trigger(target);
    PERFORM pg_dsql.create_identity_trigger(target);
    UPDATE pg_dsql.tables SET signature = (SELECT signature FROM pg_dsql.table_signatures WHERE relation = target)
      WHERE relation = target;
  END LOOP;
END $$;
