/** Compares `aws_s3.table_import_from_s3` with `COPY FROM STDIN` by the same user. BOREALIS_SEED chooses other cases. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import pg from 'pg'
import { AuroraSurface } from '../../../src/engine/postgres/surface/aurora-surface.ts'
import type { PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { randomOf } from '../../support/storage/crash-disk.ts'
import {
  csvCase,
  IMPORT_EXAMPLES,
  IMPORT_TYPES,
  IMPORT_VALUES,
  type ImportCase,
  MODIFIED_TYPES,
  randomCase,
} from './import-cases.ts'

const RANDOM_CASES = 80

/** Types of the server and of `IMPORT_TYPES`, without the row types of catalogs. */
const ALL_TYPES = `
SELECT format_type(t.oid, -1) AS name FROM pg_type t LEFT JOIN pg_type e ON e.typarray = t.oid
  WHERE t.typnamespace = 'compared'::regnamespace
    OR t.typnamespace = 'pg_catalog'::regnamespace AND t.typtype NOT IN ('c', 'p') AND e.oid IS NULL
  ORDER BY 1`

/** Sorts values by whether the input function of a type accepts them, and whether a cast does. */
const CLASSIFY = `
CREATE FUNCTION classify(type text, inputs text[], OUT valid text[], OUT castable text[]) LANGUAGE plpgsql AS $$
DECLARE input text;
BEGIN
  SELECT '{}', '{}' INTO valid, castable;
  EXECUTE format('CREATE TYPE probe AS (v %s)', type);
  FOREACH input IN ARRAY inputs LOOP
    BEGIN
      EXECUTE format('SELECT $1::%s', type) USING input;
      castable := castable || input;
      EXECUTE 'SELECT $1::probe' USING ROW(input)::text;
      valid := valid || input;
    EXCEPTION WHEN OTHERS THEN
    END;
  END LOOP;
  DROP TYPE probe;
END$$`

interface CopyConnection {
  sendCopyFromChunk(chunk: Buffer): void
  endCopyFrom(): void
}

const copyFrom = (client: pg.Client, statement: string, content: Buffer): Promise<number | null> =>
  new Promise((resolve, reject) => {
    const query = new pg.Query(statement).on('end', ({ rowCount }) => resolve(rowCount)).on('error', reject)
    const handleCopyInResponse = (connection: CopyConnection): void => {
      connection.sendCopyFromChunk(content)
      connection.endCopyFrom()
    }
    client.query(Object.assign(query, { handleCopyInResponse }))
  })

/** @param store puts a file into a bucket, and returns an expression for its URI */
export function testImports(instance: () => PostgresInstance, store: (content: Buffer) => Promise<string>): void {
  describe('import like COPY', () => {
    const random = randomOf(Number(process.env.BOREALIS_SEED ?? 1))
    const valid = new Map<string, readonly string[]>()
    const castable = new Map<string, readonly string[]>()
    let client: pg.Client
    let notices: (string | undefined)[] = []
    let major: number

    before(async () => {
      major = instance().place.binaries.version.major
      client = await instance().connect()
      client.on('notice', ({ message }) => notices.push(message))
      await client.query(`CREATE SCHEMA compared; SET search_path = compared; ${IMPORT_TYPES}; ${CLASSIFY}`)
      const listed: string[] = (await client.query(ALL_TYPES)).rows.map(({ name }) => name)
      for (const type of [...listed, ...MODIFIED_TYPES]) {
        const [row] = (await client.query('SELECT * FROM classify($1, $2)', [type, IMPORT_VALUES])).rows
        valid.set(type, row.valid)
        castable.set(type, row.castable)
      }
    })
    after(async () => {
      await client?.query('DROP SCHEMA compared CASCADE')
      await client?.end()
    })

    async function importFile({ columns, options, content }: ImportCase): Promise<number> {
      const statement = `SELECT aws_s3.table_import_from_s3('target', $1, $2, ${await store(content)}) AS said`
      return Number.parseInt((await client.query(statement, [columns, options])).rows[0].said, 10)
    }

    async function outcomeOf({ setUp, options }: ImportCase, load: () => Promise<number | null>): Promise<object> {
      await client.query(`BEGIN; ${setUp}`)
      notices = []
      try {
        const count = await load()
        return { count, notices, rows: (await client.query('SELECT target::text FROM target')).rows }
      } catch (error) {
        if (!(error instanceof pg.DatabaseError)) throw error
        const { code, message, detail, constraint, column, where = '' } = error
        // COPY has lost the text of a line when it reports a duplicate key. With ON_ERROR, an import does not know the column.
        const hasLineOnly = code === '23505' || options.includes('on_error ignore')
        const place = (hasLineOnly ? /^COPY target, line \d+/m : /^COPY target, line .*/m).exec(where)?.[0]
        return { code, message, detail, constraint, column, place }
      } finally {
        await client.query('ROLLBACK')
      }
    }

    /** @returns whether it failed */
    async function compare(each: ImportCase): Promise<boolean> {
      const { columns, options, content } = each
      const statement = `COPY target ${columns && `(${columns})`} FROM STDIN ${options}`
      const expected = await outcomeOf(each, () => copyFrom(client, statement, content))
      const input = { ...each, content: content.toString('latin1') }
      assert.deepEqual({ input, ...(await outcomeOf(each, () => importFile(each))) }, { input, ...expected })
      return 'code' in expected
    }

    it('for every type, also where a cast would change the value', async () => {
      for (const [type, values] of valid) {
        assert.equal(await compare(csvCase(type, values)), false, type)
        const changed = castable.get(type)?.filter((value) => !values.includes(value)) ?? []
        const value = changed[Math.floor(random() * changed.length)]
        if (value !== undefined) assert.equal(await compare(csvCase(type, [...values, value])), true, type)
      }
    })

    it('with options, column lists, constraints and triggers', async () => {
      for (const each of IMPORT_EXAMPLES) await compare(each)
    })

    it('for random tables, formats, encodings and line endings', async () => {
      const failures = []
      for (let i = 0; i < RANDOM_CASES; i++) failures.push(await compare(randomCase(random, valid, major)))
      assert.equal(new Set(failures).size, 2)
    })

    it('with the privileges of the user, in the checks of domains and in defaults', async () => {
      const setUp = `CREATE DOMAIN checked AS text CHECK (current_user = 'postgres');
        CREATE TABLE target (a checked, b checked[] DEFAULT '{x}', c text DEFAULT current_user)`
      const [options, rest] = major >= 16 ? ["(default '-')", '-\t-'] : ['', '{x}\tpostgres']
      const each = { setUp, columns: '', options, content: Buffer.from(`x\t${rest}\n`) }
      const rows = [{ target: '(x,{x},postgres)' }]
      assert.deepEqual(await outcomeOf(each, () => importFile(each)), { count: 1, notices: [], rows })
    })

    it('but refuse a table with a rule, which COPY would ignore', async () => {
      const each = csvCase('int); CREATE RULE skip AS ON INSERT TO target DO INSTEAD (NOTIFY skipped', ['1'])
      assert.match(JSON.stringify(await outcomeOf(each, () => importFile(each))), /has a rule for INSERT/)
    })

    it('in a database that has the extension of a released version', async () => {
      const members = `SELECT replace(i.type, '-', ' ') || ' ' || i.identity AS name
        FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid, pg_identify_object(d.classid, d.objid, 0) i
        WHERE e.extname = 'aws_s3' AND d.deptype = 'e' AND i.type <> 'schema' ORDER BY 1`
      const superuser = await instance().superuser()
      try {
        const { rows: present } = await superuser.query(members)
        for (const { name } of present) await superuser.query(`ALTER EXTENSION aws_s3 DROP ${name}`)
        for (const { name } of present.filter(({ name }) => name.startsWith('function')))
          await superuser.query(`DROP ${name} CASCADE`)
        await superuser.query('DROP FUNCTION pg_catalog.borealis_surface')
        await superuser.query(readFileSync(join(import.meta.dirname, '../../fixtures/released-aws-s3.sql'), 'utf8'))
        const released = "SELECT oid::regprocedure AS name FROM pg_proc WHERE pronamespace = 'aws_s3'::regnamespace"
        for (const { name } of (await superuser.query(released)).rows)
          await superuser.query(`ALTER EXTENSION aws_s3 ADD FUNCTION ${name}`)
        const tooLong = csvCase('country', ['AUT'])
        await assert.rejects(compare(tooLong), /\(AU\)/)
        const place = { folder: instance().place.folders.run, port: instance().configuration.port }
        const problems: unknown[] = []
        await new AuroraSurface(place, (_, error) => problems.push(error)).install()
        assert.deepEqual(problems, [])
        await compare(tooLong)
        await compare(csvCase('interval minute', ['90']))
        assert.deepEqual((await superuser.query(members)).rows, present)
      } finally {
        await superuser.end()
      }
    })
  })
}
