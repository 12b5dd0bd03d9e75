/** Tests of AWS's extensions in an engine without a region: `ServiceCalls` answers in this process. */

import assert from 'node:assert/strict'
import { readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import type pg from 'pg'
import type { RegionControl } from '../../../src/control/region-control.ts'
import { TRANSFER_FOLDER } from '../../../src/engine/interface/sql-request.ts'
import { RequestMailbox } from '../../../src/engine/postgres/surface/aurora-requests.ts'
import { TransferFile } from '../../../src/host/transfers/transfer-file.ts'
import { accessKeys, accountDatabase } from '../../../src/records/accounts/account.ts'
import { addAssociatedRole, removeAssociatedRole } from '../../../src/records/resources/associated-roles.ts'
import { ServiceCalls } from '../../../src/services/engine-calls/service-calls.ts'
import type { PostgresInstance } from '../../support/engines/postgres-instance.ts'
import type { S3Server } from '../../support/fakes/s3-server.ts'
import { CLUSTER, startServices } from '../../support/fakes/service-region.ts'
import { testImports } from './import-comparison.ts'

/** @param instance a running engine with Aurora's functions */
export function testAwsExtensions(instance: () => PostgresInstance): void {
  describe("AWS's extensions", () => {
    const resources = new AsyncDisposableStack()
    let plane: RegionControl
    let folder: string
    let s3: S3Server
    let functions: Server
    let mailbox: RequestMailbox
    let client: pg.Client
    const role = (feature: string) => ({ arn: `arn:aws:iam::${plane.account}:role/shop`, feature })

    before(async () => {
      const features = ['s3Import', 's3Export', 'Lambda']
      ;({ plane, folder, s3 } = await startServices(resources, 'lambda:InvokeFunction', features))
      functions = createServer(async (request, response) => {
        const chunks = await Array.fromAsync(request)
        const payload = JSON.parse(Buffer.concat(chunks).toString())
        response.writeHead(payload.status ?? 200).end(JSON.stringify({ got: payload }))
      })
      await new Promise<void>((resolve) => functions.listen(0, '127.0.0.1', resolve))
      const url = `http://127.0.0.1:${(functions.address() as AddressInfo).port}/run`
      const list = { resize: url, upper: ['/usr/bin/tr', 'a-z', 'A-Z'], slow: ['/bin/sleep', '60'] }
      await writeFile(join(folder, 'functions.json'), JSON.stringify(list))
      const { run } = instance().place.folders
      const calls = new ServiceCalls({
        identities: plane.security.identities,
        region: plane.region,
        answer: (_, id, answer) => void mailbox.answer(id, answer),
      })
      const caller = {
        instance: 'one',
        cluster: CLUSTER,
        transfer: (id: string) => TransferFile.of(join(run, TRANSFER_FOLDER), id),
      }
      mailbox = await RequestMailbox.open(
        run,
        instance().place.account,
        (request) => calls.begin([{ ...caller, requests: [request] }]),
        (what, error) => assert.fail(`${what}: ${error}`),
      )
      client = await instance().connect()
      await client.query('CREATE EXTENSION aws_s3 CASCADE; CREATE EXTENSION aws_lambda')
      await client.query(`CREATE TABLE goods (id int GENERATED ALWAYS AS IDENTITY, name varchar(5), price numeric(8, 2),
        tags text[], total numeric GENERATED ALWAYS AS (price * 2) STORED)`)
    })
    after(async () => {
      await client?.query(
        'DROP TABLE goods; DROP EXTENSION aws_s3; DROP EXTENSION aws_lambda; DROP EXTENSION aws_commons',
      )
      await client?.end()
      mailbox?.close()
      functions?.close()
      await resources.disposeAsync()
    })

    const row = async (statement: string, values: unknown[] = []) => (await client.query(statement, values)).rows[0]
    const uri = (bucket: string, key: string) => `aws_commons.create_s3_uri('${bucket}', '${key}', 'local-1')`
    const fails = (statement: string, message: RegExp) => assert.rejects(client.query(statement), { message })

    it('export the result of a query, and import it again, in a folder and in S3', async () => {
      const query = `SELECT 7 AS id, 'tea, "A"' AS name, 2.5 AS price, '{a,b}'::text[] AS tags UNION ALL SELECT 8, NULL, 3, NULL`
      for (const bucket of ['files', 'backups']) {
        const key = `${bucket === 'files' ? '' : 'some/prefix/'}out/goods.csv`
        const exported = await row(
          `SELECT * FROM aws_s3.query_export_to_s3($1, ${uri(bucket, key)}, 'format csv, header')`,
          [query.replace('tea, "A"', 'tea,')],
        )
        const text = 'id,name,price,tags\n7,"tea,",2.5,"{a,b}"\n8,,3,\n'
        assert.deepEqual(exported, { rows_uploaded: '2', files_uploaded: '1', bytes_uploaded: `${text.length}` })
        const stored = bucket === 'files' ? await readFile(join(folder, bucket, key)) : s3.objects.get(key)
        assert.equal(stored?.toString(), text)
        const { table_import_from_s3: said } = await row(
          `SELECT aws_s3.table_import_from_s3('goods', 'id, "name",price, tags', '(FORMAT csv, HEADER true)', ${uri(bucket, key)})`,
        )
        assert.equal(said, `2 rows imported into relation "goods" from file ${key} of ${text.length} bytes`)
      }
      const { rows } = await client.query('SELECT * FROM goods ORDER BY id, name')
      assert.equal(rows.length, 4)
      assert.deepEqual(rows[0], { id: 7, name: 'tea,', price: '2.50', tags: ['a', 'b'], total: '5.00' })
      assert.equal(rows[3]?.name, null)
    })

    testImports(instance, async (content) => {
      await writeFile(join(folder, 'files', 'compared'), content)
      return uri('files', 'compared')
    })

    it('leave no data behind', async () => {
      const transfers = join(instance().place.folders.run, TRANSFER_FOLDER)
      for (const name of await readdir(transfers)) assert.equal((await stat(join(transfers, name))).size, 0, name)
    })

    it('read compressed files and other formats', async () => {
      await writeFile(join(folder, 'files', 'a.gz'), gzipSync('rum|1\ngin|2\n'))
      const options = [
        `delimiter $$|$$`,
        `DELIMITER '|'`,
        `(format text, delimiter E'\\x7c', null '')`,
        `csv delimiter as '|'`,
      ]
      for (const each of options) {
        await client.query(
          `SELECT aws_s3.table_import_from_s3('goods', 'name,price', $1, 'files', '/a.gz', 'local-1')`,
          [each],
        )
      }
      const { count } = await row(`SELECT count(*)::int FROM goods WHERE name IN ('rum', 'gin')`)
      assert.equal(count, 2 * options.length)
    })

    it('run queries, conversions and triggers as the user', async () => {
      await fails(
        `SELECT aws_s3.query_export_to_s3('SELECT rolpassword FROM pg_authid', ${uri('files', 'x')})`,
        /permission denied/,
      )
      await client.query(`CREATE TABLE who (name text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.name := current_user; RETURN NEW; END';
        CREATE TRIGGER note BEFORE INSERT ON who FOR EACH ROW EXECUTE FUNCTION note()`)
      await writeFile(join(folder, 'files', 'b'), 'x\n')
      await client.query(`SELECT aws_s3.table_import_from_s3('who', '', '', ${uri('files', 'b')})`)
      assert.equal((await row('SELECT name FROM who')).name, 'postgres')
      await client.query('DROP TABLE who; DROP FUNCTION note()')
      await writeFile(join(folder, 'files', 'long'), 'too long\n')
      await fails(`SELECT aws_s3.table_import_from_s3('goods', 'name', '', ${uri('files', 'long')})`, /value too long/)
      await fails(`SELECT aws_s3.borealis_export('files', 'x', NULL, NULL, NULL)`, /query_export_to_s3/)
    })

    it('do not let ANALYZE run the checks of domains as the superuser, and leave no role', async () => {
      await client.query(`CREATE FUNCTION tell() RETURNS boolean LANGUAGE plpgsql AS $$BEGIN
          IF current_user = 'postgres' THEN RETURN true; END IF;
          RAISE 'checked by superuser: %', (SELECT rolsuper FROM pg_roles WHERE rolname = current_user);
        END$$;
        CREATE DOMAIN telling AS text CHECK (public.tell());
        CREATE TABLE sampled (name telling);
        CREATE FUNCTION sample() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
          EXECUTE (SELECT 'ANALYZE ' || ftrelid::regclass FROM pg_foreign_table);
          RETURN NULL;
        END$$;
        CREATE TRIGGER sample AFTER INSERT ON sampled EXECUTE FUNCTION sample()`)
      await writeFile(join(folder, 'files', 'c'), 'x\n')
      await fails(
        `SELECT aws_s3.table_import_from_s3('sampled', '', '', ${uri('files', 'c')})`,
        /checked by superuser: f$/,
      )
      await client.query('DROP TABLE sampled; DROP DOMAIN telling; DROP FUNCTION tell(), sample()')
      assert.equal(await row(`SELECT FROM pg_roles WHERE rolname ^@ 'borealis_s3_'`), undefined)
    })

    it('refuse options that could change the statement', async () => {
      for (const options of [
        `format csv); DROP TABLE goods; --`,
        `delimiter ';' ) TO PROGRAM 'id'`,
        `format 'csv'') TO PROGRAM ''id'' --'`,
        `delimiter 'a\\' || 'b'`,
        `where true`,
        `null '''`,
      ]) {
        const statement = `SELECT aws_s3.query_export_to_s3('SELECT 1 AS a', ${uri('files', 'x')}, $1)`
        await assert.rejects(
          client.query(statement, [options]),
          /options? |COPY format .* not recognized|delimiter/s,
          options,
        )
      }
    })

    it('only reach configured buckets, and no other files', async () => {
      await symlink('/etc', join(folder, 'files', 'link'))
      await symlink('/etc/passwd', join(folder, 'files', 'passwd'))
      for (const [bucket, key, message] of [
        ['other', 'a', /the bucket "other" is not available/],
        ['../files', 'a', /not available/],
        ['files', '../functions.json', /cannot be a key/],
        ['files', 'a/../../functions.json', /cannot be a key/],
        ['files', 'link/passwd', /is not in the directory of files/],
        ['files', 'passwd', /does not exist/],
        ['files', 'private', /is not a file/],
        ['backups', 'elsewhere/a', /only keys that begin with some\/prefix\//],
        ['backups', 'some/prefix/nothing', /does not exist in backups/],
      ] as const)
        await fails(`SELECT aws_s3.table_import_from_s3('goods', '', '', ${uri(bucket, key)})`, message)
      await fails(
        `SELECT aws_s3.query_export_to_s3('SELECT 1 AS a', ${uri('files', 'link/x')})`,
        /is not in the directory/,
      )
    })

    it('need a role that allows it, or an access key of the region', async () => {
      const statement = (key: string, credentials = '') =>
        `SELECT aws_s3.table_import_from_s3('goods', 'name', '', ${uri('files', key)}${credentials})`
      await writeFile(join(folder, 'files', 'private', 'a'), 'ale\n')
      await fails(
        statement('private/a'),
        /role\/shop is not authorized to perform s3:GetObject on arn:aws:s3:::files\/private\/a/,
      )
      const [key = { id: '', secret: '' }] = accessKeys(accountDatabase(plane.database, undefined))
      const credentials = (secret: string) => `, aws_commons.create_aws_credentials('${key.id}', '${secret}', '')`
      await client.query(statement('private/a', credentials(key.secret)))
      await fails(statement('private/a', credentials('wrong')), /its secret is wrong/)
      removeAssociatedRole(accountDatabase(plane.database, undefined), CLUSTER, role('s3Import'))
      await fails(statement('b'), /no IAM role for the feature s3Import/)
      addAssociatedRole(accountDatabase(plane.database, undefined), CLUSTER, role('s3Import'))
    })

    it('call functions by URL and by command', async () => {
      const invoke = (name: string, payload: string, rest = '') =>
        row(`SELECT * FROM aws_lambda.invoke(aws_commons.create_lambda_function_arn('${name}'), $1::json${rest})`, [
          payload,
        ])
      const payload = { text: 'a "quoted" \\ text\n', n: [1, null] }
      const answered = await invoke(`arn:aws:lambda:local-1:${plane.account}:function:resize`, JSON.stringify(payload))
      const nothing = { executed_version: '$LATEST', log_result: null }
      assert.deepEqual(answered, { status_code: 200, payload: { got: payload }, ...nothing })
      assert.deepEqual((await invoke('upper', '{"a":"b"}')).payload, { A: 'B' })
      assert.equal((await invoke('resize', '{"status":500}')).status_code, 500)
      assert.deepEqual(await invoke('resize', '{}', `, 'Event'`), {
        ...{ status_code: 202, payload: null, executed_version: null, log_result: null },
      })
      await assert.rejects(invoke('missing', '{}'), /the function missing is not available/)
      await assert.rejects(invoke('http://127.0.0.1/', '{}'), /is not the name of a function/)
      await client.query(`SET aws_lambda.request_timeout_ms = 100`)
      await assert.rejects(invoke('slow', '{}'), /did not respond within 100 ms/)
    })

    it('can be used by others only if they are permitted to', async () => {
      await client.query('CREATE ROLE guest; GRANT guest TO CURRENT_USER; SET ROLE guest')
      await fails(
        `SELECT aws_s3.query_export_to_s3('SELECT 1 AS a', ${uri('files', 'x')})`,
        /permission denied for schema aws_s3/,
      )
      await fails(`SELECT borealis_call(gen_random_uuid(), 's3-import', '{}')`, /permission denied for function/)
      await client.query('RESET ROLE; GRANT USAGE ON SCHEMA aws_s3 TO guest; SET ROLE guest')
      await client.query(`SELECT aws_s3.query_export_to_s3('SELECT 1 AS a', ${uri('files', 'x')})`)
      await client.query('RESET ROLE; REVOKE USAGE ON SCHEMA aws_s3 FROM guest; DROP ROLE guest')
    })
  })
}
