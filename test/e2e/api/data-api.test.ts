// e2e: if-time
/** The Data API with real engines (docs/use/data-api.md). Other clients run in `test/external/data-api-clients.test.ts`. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { IAM } from '@aws-sdk/client-iam'
import type { SqlParameter } from '@aws-sdk/client-rds-data'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import type { CallInput } from '../../../src/api/rds-data/process/call-input.ts'
import { TIME_LIMITS, type TimeLimits } from '../../../src/api/rds-data/process/limits.ts'
import { SqlCalls } from '../../../src/api/rds-data/process/sql-calls.ts'
import {
  clientOptions,
  DATABASE,
  DataApiCluster,
  ENGINES,
  type EngineName,
  postJson,
} from '../../support/api/data-api.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { dataApiClient } from './data-api-client-1.ts'
import { checkDocumentedTypes, checkOtherTypesAreUnsupported } from './data-api-types.ts'

const WAIT_MS = 120_000
const noMysql = (await mysqlProblem()) ?? false

const long = (name: string, longValue: number): SqlParameter => ({ name, value: { longValue } })
const string = (name: string, stringValue: string): SqlParameter => ({ name, value: { stringValue } })

const DIALECTS = {
  PostgreSQL: {
    serial: 'serial',
    createUser: "CREATE USER clerk PASSWORD 'clerk-password'",
    sleep: 'SELECT pg_sleep(600)',
    running: "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = :text",
    sessions: "SELECT count(*) FROM pg_stat_activity WHERE usename = 'clerk'",
    numbers: (count: number) => `(SELECT generate_series(1, ${count}) AS n) AS numbers`,
    createLogger:
      "CREATE FUNCTION logged(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO calls VALUES (n) RETURNING n'",
    missingTable: 'ERROR: relation "nowhere" does not exist; Position: 15; SQLState: 42P01',
    change: ["SET application_name = 'changed'", 'CREATE TEMPORARY TABLE items (x int)', 'BEGIN'],
    state: "SELECT current_setting('application_name'), current_database(), (SELECT count(name) FROM items)",
  },
  MySQL: {
    serial: 'int AUTO_INCREMENT',
    createUser: "CREATE USER clerk IDENTIFIED BY 'clerk-password'",
    sleep: 'SELECT SLEEP(600)',
    running: 'SELECT count(*) FROM information_schema.processlist WHERE info = :text',
    sessions: "SELECT count(*) FROM information_schema.processlist WHERE user = 'clerk'",
    numbers: (count: number) =>
      `(WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < ${count}) SELECT n FROM r) AS numbers`,
    createLogger:
      'CREATE FUNCTION logged(n int) RETURNS int DETERMINISTIC BEGIN INSERT INTO calls VALUES (n); RETURN n; END',
    missingTable: "Table 'shop.nowhere' doesn't exist; Error code: 1146; SQLState: 42S02",
    change: [
      "SET @v = 1, NAMES latin1, time_zone = '+02:00'",
      'CREATE TEMPORARY TABLE items (x int)',
      'USE mysql',
      'SET ROLE NONE',
    ],
    state:
      'SELECT @v, @@character_set_client, @@time_zone, DATABASE(), CURRENT_ROLE(), (SELECT count(name) FROM items)',
  },
}

describe('the Data API', () => {
  let home: RegionHome
  const clusters = {} as Record<EngineName, DataApiCluster>
  /** The ARNs of secrets of a user without privileges. */
  const clerks = {} as Record<EngineName, string>

  async function setUp(engine: EngineName): Promise<void> {
    const cluster = await DataApiCluster.create(home, engine.toLowerCase(), engine, engine === 'PostgreSQL' ? 2 : 1)
    const { serial, createUser } = DIALECTS[engine]
    await cluster.execute(
      `CREATE TABLE items (id ${serial} PRIMARY KEY, name varchar(40) NOT NULL UNIQUE, price decimal(8,2))`,
    )
    await cluster.execute(createUser)
    // Long before it is read: the history has a resolution of a second.
    await cluster.execute("CREATE TABLE history AS SELECT CAST('before' AS char(6)) AS name")
    const SecretString = JSON.stringify({ username: 'clerk', password: 'clerk-password' })
    const secrets = new SecretsManager(clientOptions(cluster.api))
    clerks[engine] = (await secrets.createSecret({ Name: `clerk-${engine}`, SecretString })).ARN ?? ''
    clusters[engine] = cluster
  }

  withSharedRegion(async (region) => {
    home = region
    await Promise.all([setUp('PostgreSQL'), noMysql || setUp('MySQL')])
  })

  const untilRunning = (engine: EngineName, text: string, count = 1) =>
    until(
      `${count} of ${text}`,
      async () =>
        (await clusters[engine].rows(DIALECTS[engine].running, { parameters: [string('text', text)] }))[0]?.[0] ===
        count,
      WAIT_MS,
    )

  /** Runs the code of the Data API's process in this one, with shorter limits. */
  async function withLimits(engine: EngineName, limits: Partial<TimeLimits>) {
    const { name, target, api } = clusters[engine]
    const { host, port } = await home.writer(name)
    const secret = await new SecretsManager(clientOptions(api)).getSecretValue({ SecretId: target.secretArn })
    const { username: user, password } = JSON.parse(secret.SecretString ?? '')
    const server = { id: name, host, port, authority: readFileSync(join(home.root, 'authority.crt'), 'utf8') }
    const grant = { account: 'a', owner: 'o', engine: ENGINES[engine], login: { user, password }, server }
    const calls = new SqlCalls({ ...TIME_LIMITS, sessionIdleMs: 0, ...limits })
    const dependencies = () => ({ grant: async () => grant, cancelled: new AbortController().signal })
    return async (operation: string, input: CallInput = {}) =>
      JSON.parse(await calls.run(operation, { database: DATABASE, ...input }, dependencies()))
  }

  for (const engine of ['PostgreSQL', 'MySQL'] as const)
    describe(`with ${engine}`, { skip: engine === 'MySQL' && noMysql }, () => {
      const dialect = DIALECTS[engine]
      const insert = (name: string, more: object = {}) =>
        clusters[engine].execute('INSERT INTO items (name) VALUES (:name)', {
          parameters: [string('name', name)],
          ...more,
        })
      const count = async (pattern: string, more: object = {}) => {
        const parameters = [string('pattern', pattern)]
        return (
          await clusters[engine].rows('SELECT count(*) FROM items WHERE name LIKE :pattern', { parameters, ...more })
        )[0]?.[0]
      }

      it('has the types of the manual', async () => {
        const cluster = clusters[engine]
        if (engine === 'MySQL') return checkDocumentedTypes(cluster, engine)
        await cluster.execute("CREATE TYPE mood AS ENUM ('happy')")
        await cluster.execute('CREATE DOMAIN positive AS int CHECK (VALUE > 0)')
        const hasVector = (await cluster.post('CREATE EXTENSION vector')).status === 200
        await checkDocumentedTypes(cluster, engine, hasVector ? [] : ['vector'])
        await checkOtherTypesAreUnsupported(cluster)
      })

      it('binds values, and returns counts, generated fields and metadata', async () => {
        const name = "'); DROP TABLE items; -- \\ :name ?"
        const { $metadata: _, ...inserted } = await insert(name)
        const generatedFields = engine === 'MySQL' ? [{ longValue: 1 }] : []
        assert.deepEqual(inserted, { numberOfRecordsUpdated: 1, generatedFields })
        const { records, columnMetadata = [] } = await clusters[engine].execute(
          "SELECT id AS k, name, price, ':id;' AS t FROM items /* :no; */ WHERE id = :id AND id <= :id; -- :no",
          { parameters: [long('id', 1), long('unused', 2)], includeResultMetadata: true },
        )
        assert.deepEqual(records, [
          [{ longValue: 1 }, { stringValue: name }, { isNull: true }, { stringValue: ':id;' }],
        ])
        const [id, text, price] = engine === 'MySQL' ? ['INT', 'VARCHAR', 'DECIMAL'] : ['serial', 'varchar', 'numeric']
        assert.deepEqual(
          columnMetadata
            .slice(0, 3)
            .map((c) => [c.label, c.typeName, c.tableName, c.isAutoIncrement, c.nullable, c.precision, c.scale]),
          [
            ['k', id, 'items', true, 0, 10, 0],
            ['name', text, 'items', false, 0, 40, 0],
            ['price', price, 'items', false, 1, 8, 2],
          ],
        )
        const several = await clusters[engine].execute("INSERT INTO items (name) VALUES ('two'), ('three')")
        assert.deepEqual(several.generatedFields, engine === 'MySQL' ? [{ longValue: 2 }, { longValue: 3 }] : [])
      })

      it('applies the options of result sets, also to JSON', async () => {
        const sql = 'SELECT 9007199254740993 AS l, CAST(7 AS decimal(5,0)) AS w, 1.50 AS d, NULL AS n'
        const options = { longReturnType: 'STRING', decimalReturnType: 'DOUBLE_OR_LONG' } as const
        const formatted = async (more: object) =>
          (await clusters[engine].execute(sql, { formatRecordsAs: 'JSON', ...more })).formattedRecords
        assert.equal(await formatted({}), '[{"l":9007199254740993,"w":"7","d":"1.50","n":null}]')
        assert.equal(
          await formatted({ resultSetOptions: options }),
          '[{"l":"9007199254740993","w":"7","d":1.5,"n":null}]',
        )
        const { records } = await clusters[engine].execute(sql, {
          resultSetOptions: { decimalReturnType: 'DOUBLE_OR_LONG' },
        })
        assert.deepEqual(records?.[0]?.slice(1, 3), [{ longValue: 7 }, { doubleValue: 1.5 }])
      })

      it("reports errors in AWS's words", async () => {
        const cluster = clusters[engine]
        await assert.rejects(cluster.execute('SELECT * FROM nowhere'), {
          name: 'DatabaseErrorException',
          message: dialect.missingTable,
        })
        await assert.rejects(cluster.execute('SELECT 1; SELECT 2'), {
          name: 'ValidationException',
          message: "Multistatements aren't supported.",
        })
        await assert.rejects(cluster.execute('SELECT :a'), { message: 'Cannot find parameter: a' })
        await assert.rejects(cluster.execute('SELECT 1', { database: 'nowhere' }), {
          name: 'DatabaseErrorException',
          message: /nowhere/,
        })
        const asClerk = cluster.execute('SELECT * FROM shop.items', { secretArn: clerks[engine], database: '' })
        await assert.rejects(asClerk, { name: 'DatabaseErrorException', message: /denied|does not exist/ })
        const SecretString = JSON.stringify({ username: 'chief', password: 'wrong' })
        const { ARN: secretArn } = await new SecretsManager(clientOptions(cluster.api)).createSecret({
          Name: `wrong-${engine}`,
          SecretString,
        })
        await assert.rejects(cluster.execute('SELECT 1', { secretArn }), {
          name: 'DatabaseErrorException',
          message: /SQLState: 28/,
        })
      })

      it('commits all sets of a batch, or none', async () => {
        const { client, target } = clusters[engine]
        const batch = (...names: string[]) =>
          client.batchExecuteStatement({
            ...{ ...target, database: DATABASE, sql: 'INSERT INTO items (name) VALUES (:name)' },
            parameterSets: names.map((name) => [string('name', name)]),
          })
        const { updateResults = [] } = await batch('batch-1', 'batch-2')
        assert.deepEqual(
          updateResults.map(({ generatedFields }) => generatedFields?.length),
          engine === 'MySQL' ? [1, 1] : [0, 0],
        )
        await assert.rejects(batch('batch-3', 'batch-1'), { name: 'DatabaseErrorException', message: /SQLState: 23/ })
        assert.deepEqual((await batch()).updateResults, [])
        assert.equal(await count('batch-%'), 2)
      })

      it('isolates transactions, and binds them to their secret', async () => {
        const cluster = clusters[engine]
        const [kept, dropped] = [await cluster.begin(), await cluster.begin()]
        await cluster.execute('SET TRANSACTION ISOLATION LEVEL READ COMMITTED', kept)
        await insert('tx-kept', kept)
        await insert('tx-dropped', dropped)
        assert.deepEqual([await count('tx-%'), await count('tx-%', kept)], [0, 1])
        const foreign = { ...cluster.target, ...kept, secretArn: clerks[engine] }
        await assert.rejects(cluster.client.rollbackTransaction(foreign), { name: 'TransactionNotFoundException' })
        await assert.rejects(cluster.execute('SELECT 1', { ...kept, database: 'other' }), {
          name: 'ValidationException',
        })
        assert.equal(await cluster.end('commit', kept), 'Transaction Committed')
        assert.equal(await cluster.end('rollback', dropped), 'Rollback complete')
        await assert.rejects(insert('tx-late', kept), {
          name: 'TransactionNotFoundException',
          message: /one previous call/,
        })
        await assert.rejects(insert('tx-late', { transactionId: 'x' }), { message: 'Invalid transaction ID' })
        assert.deepEqual([await count('tx-%'), await count('tx-kept')], [1, 1])
      })

      it('commits nothing of a transaction that a deadlock has aborted', async () => {
        const cluster = clusters[engine]
        const both = [await cluster.begin(), await cluster.begin()] as const
        await Promise.all(both.map((each, at) => insert(`deadlock-${at}`, each)))
        await Promise.allSettled(
          both.map(async (each, at) => {
            await insert(`deadlock-${1 - at}`, each).catch(() => {})
            await insert(`deadlock-after-${at}`, each)
          }),
        )
        const statuses = await Promise.all(both.map((each) => cluster.end('commit', each)))
        assert.deepEqual(statuses.sort(), ['Rollback complete', 'Transaction Committed'])
        assert.equal(await count('deadlock-%'), 3)
      })

      it('passes no state from call to call, and closes idle sessions', async () => {
        const cluster = clusters[engine]
        const before = await cluster.rows(dialect.state)
        for (const change of dialect.change) {
          await cluster.execute(change)
          assert.deepEqual(await cluster.rows(dialect.state), before, change)
        }
        await cluster.execute('SELECT 1', { secretArn: clerks[engine], database: '' })
        await until('the end of the session', async () => (await cluster.rows(dialect.sessions))[0]?.[0] === 0, WAIT_MS)
      })

      it('limits the sizes of results, and keeps the transaction', async () => {
        const cluster = clusters[engine]
        const transaction = await cluster.begin()
        const rows = (count: number, bytes: number) =>
          `SELECT repeat('x', ${bytes}) AS x FROM ${dialect.numbers(count)}`
        const name = 'UnsupportedResultException'
        for (const more of [{}, transaction]) {
          await assert.rejects(cluster.execute(rows(18, 60_000), more), {
            name,
            message: 'The result exceeds the size limit 1 MB.',
          })
          assert.equal((await cluster.rows(rows(1, 1_000_000), more)).length, 1)
          assert.equal((await cluster.rows(rows(17, 60_000), more)).length, 17)
        }
        await cluster.end('rollback', transaction)
        await assert.rejects(cluster.execute(rows(1, 9 << 20)), { name, message: /more than 4 MB/ })
        const json = { formatRecordsAs: 'JSON' } as const
        assert.equal(JSON.parse((await cluster.execute(rows(40, 60_000), json)).formattedRecords ?? '').length, 40)
        await assert.rejects(cluster.execute(rows(180, 60_000), json), {
          name: 'BadRequestException',
          message: /10 MB/,
        })
      })

      it('truncates results and returns text on request', async () => {
        const post = async (sql: string, borealis: object) =>
          JSON.parse((await clusters[engine].post(sql, { borealis })).text)
        const numbers = `SELECT n FROM ${dialect.numbers(3)}`
        assert.deepEqual(await post(numbers, { maxRows: 2, valuesAsText: true }), {
          ...{ truncated: true, numberOfRecordsUpdated: 0 },
          records: [[{ stringValue: '1' }], [{ stringValue: '2' }]],
        })
        assert.equal((await post(numbers, { maxRows: 3 })).truncated, false)
        const large = await post(`SELECT repeat('x', 100000) FROM ${dialect.numbers(20)}`, { maxRows: 100 })
        assert.deepEqual([large.truncated, large.records.length], [true, 10])
        await post('CREATE TABLE calls (n int)', {})
        await post(dialect.createLogger, {})
        assert.equal((await post(`SELECT logged(n) FROM ${dialect.numbers(50)}`, { maxRows: 2 })).truncated, true)
        assert.deepEqual((await post('SELECT count(*) FROM calls', {})).records, [[{ longValue: 50 }]])
        assert.partialDeepStrictEqual(await post('SELECT n FROM calls', { maxRows: 1 }), { truncated: true })
      })

      it('cancels a statement for its caller only', async () => {
        const cluster = clusters[engine]
        const iam = new IAM(clientOptions(cluster.api))
        const UserName = `colleague-${engine}`
        await iam.createUser({ UserName })
        await iam.attachUserPolicy({ UserName, PolicyArn: 'arn:aws:iam::aws:policy/AmazonRDSDataFullAccess' })
        const { AccessKeyId: accessKeyId = '', SecretAccessKey: secretAccessKey = '' } =
          (await iam.createAccessKey({ UserName })).AccessKey ?? {}
        const colleague = { ...cluster.api, credentials: { accessKeyId, secretAccessKey } }
        const transaction = await cluster.begin()
        const sleeping = cluster.post(dialect.sleep, { ...transaction, borealis: { statementId: 'nap' } })
        await untilRunning(engine, dialect.sleep)
        await assert.rejects(cluster.end('commit', transaction), { message: 'Transaction is still running a query' })
        const request = { resourceArn: cluster.target.resourceArn, statementId: 'nap' }
        assert.equal((await postJson(colleague, '/CancelStatement', request)).text, '{"found":false}')
        assert.equal((await postJson(cluster.api, '/CancelStatement', request)).text, '{"found":true}')
        assert.match((await sleeping).text, /was cancelled/)
        await untilRunning(engine, dialect.sleep, 0)
        await cluster
          .end('rollback', transaction)
          .catch((error) => assert.equal(error.name, 'TransactionNotFoundException'))
      })

      it('cancels a statement after the time of a call, unless it shall continue', async () => {
        const cluster = clusters[engine]
        let callMs = 150
        await insert('late')
        const holder = await cluster.begin()
        await cluster.execute("SELECT id FROM items WHERE name = 'late' FOR UPDATE", holder)
        // On a busy machine, a call can time out before it has a session.
        const update = (price: number, continueAfterTimeout: boolean) =>
          until(
            'a statement that times out',
            async () => {
              callMs *= 2
              const call = await withLimits(engine, { callMs, cancelMs: WAIT_MS })
              const sql = `UPDATE items SET price = coalesce(price, 0) + ${price} WHERE name = 'late'`
              const error = await call('ExecuteStatement', { sql, continueAfterTimeout }).then(
                assert.fail,
                (thrown) => thrown,
              )
              assert.equal(error.code, 'StatementTimeoutException')
              return error.members.dbConnectionId > 0
            },
            WAIT_MS,
          )
        await update(1, false)
        await update(10, true)
        await cluster.end('commit', holder)
        const price = async () =>
          (await cluster.rows("SELECT price FROM items WHERE name = 'late'"))[0]?.[0] ?? undefined
        assert.equal(await until('the update', price, WAIT_MS), '10.00')
      })

      it('rolls back transactions that are idle or old', async () => {
        for (const [limits, message] of [
          [{ transactionIdleMs: 0 }, /idleness/],
          [{ transactionMs: 0 }, /maximum duration/],
        ] as const) {
          const call = await withLimits(engine, limits)
          const transaction = await call('BeginTransaction')
          // Timers of the same duration run in the order of their creation.
          await new Promise((resolve) => setTimeout(resolve, 0))
          await assert.rejects(call('CommitTransaction', transaction), {
            code: 'TransactionNotFoundException',
            message,
          })
        }
      })

      it('reads an earlier time with the privileges of the secret', async () => {
        const cluster = clusters[engine]
        const time = new Date()
        await cluster.execute("UPDATE history SET name = 'after'")
        const post = (sql: string, more = {}) => cluster.post(sql, { borealis: { asOf: time }, ...more })
        assert.match((await post('SELECT name FROM history')).text, /"before"/)
        assert.match((await post('DELETE FROM items')).text, /read-only/)
        assert.match((await post('SELECT current_user', { secretArn: clerks[engine], database: '' })).text, /"clerk/)
        const SecretString = JSON.stringify({ username: 'rdsadmin', password: 'any' })
        const { ARN: secretArn } = await new SecretsManager(clientOptions(cluster.api)).createSecret({
          Name: `admin-${engine}`,
          SecretString,
        })
        assert.match((await post('SELECT 1', { secretArn })).text, /SQLState: 28/)
      })

      it('works with data-api-client', async () => {
        const cluster = clusters[engine]
        const data = dataApiClient(cluster, { database: DATABASE, engine: engine === 'MySQL' ? 'mysql' : 'pg' })
        await data.query('INSERT INTO items (name, price) VALUES (:name, :price)', [
          [{ name: 'client-1', price: 1.5 }],
          [{ name: 'client-2', price: null }],
        ])
        await data
          .transaction()
          .query('UPDATE items SET price = price * :by WHERE name = :name', { by: 2, name: 'client-1' })
          .commit()
        const { records } = await data.query("SELECT name, price FROM items WHERE name LIKE 'client-%' ORDER BY 1")
        assert.deepEqual(records, [
          { name: 'client-1', price: '3.00' },
          { name: 'client-2', price: null },
        ])
      })
    })

  it('rolls back a statement of PostgreSQL whose result is refused, and refuses COPY', async () => {
    const cluster = clusters.PostgreSQL
    for (const result of ["'1 day'::interval", "'NaN'::float8", "repeat('x', 2000000)"])
      await assert.rejects(cluster.execute(`INSERT INTO items (name) VALUES ('refused') RETURNING ${result}`), {
        name: 'UnsupportedResultException',
      })
    assert.deepEqual(await cluster.rows("SELECT id FROM items WHERE name = 'refused'"), [])
    for (const sql of ['COPY items TO STDOUT', 'COPY items FROM STDIN'])
      await assert.rejects(cluster.execute(sql), { message: /not supported/ })
    // It cannot run in a transaction block.
    await cluster.execute('VACUUM items')
  })

  it('commits a transaction of PostgreSQL whose only statement has failed, as nothing is lost', async () => {
    const cluster = clusters.PostgreSQL
    const transaction = await cluster.begin()
    await assert.rejects(cluster.execute('SELECT 1 / 0', transaction), { message: /22012/ })
    await assert.rejects(cluster.execute('SELECT 1', transaction), { message: /25P02/ })
    assert.equal(await cluster.end('commit', transaction), 'Transaction Committed')
  })

  it('behaves as in public reports about AWS', async () => {
    const cluster = clusters.PostgreSQL
    // drizzle-team/drizzle-orm#2583
    const parameters = [string('id', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11')]
    await assert.rejects(cluster.execute('SELECT gen_random_uuid() = :id', { parameters }), {
      message: /^ERROR: operator does not exist: uuid = text; Hint: No operator .*; Position: 26; SQLState: 42883$/,
    })
    // anomalyco/kysely-data-api#38
    await assert.rejects(cluster.execute('SELECT relkind FROM pg_class LIMIT 1'), {
      message: 'The result contains the unsupported data type "CHAR".',
    })
    // localstack/localstack#11464: the columns of this view have domains as their types.
    const tables = await cluster.execute("SELECT table_name FROM information_schema.tables WHERE table_name = 'items'")
    assert.deepEqual(tables.records, [[{ stringValue: 'items' }]])
  })

  it('answers more calls at once than the server has connections', async () => {
    const calls = Array.from({ length: 150 }, (_, n) =>
      clusters.PostgreSQL.rows('SELECT :n, pg_sleep(0.02)', { parameters: [long('n', n)] }),
    )
    assert.deepEqual(
      (await Promise.all(calls)).map((rows) => rows[0]?.[0]),
      [...calls.keys()],
    )
  })

  it('starts its process again, and does not let SDKs repeat what may have run', async () => {
    const cluster = clusters.PostgreSQL
    const transaction = await cluster.begin()
    const sleeping = cluster.post('SELECT pg_sleep(601)')
    await untilRunning('PostgreSQL', 'SELECT pg_sleep(601)')
    const [pid] = home.processes('data-api-main')
    assert(pid !== undefined)
    process.kill(pid, 'SIGKILL')
    assert.deepEqual([(await sleeping).status, /08007/.test((await sleeping).text)], [400, true])
    await assert.rejects(cluster.end('commit', transaction), { name: 'TransactionNotFoundException' })
  })

  it('follows a failover, which rolls transactions back', async () => {
    const cluster = clusters.PostgreSQL
    const transaction = await cluster.begin()
    await cluster.execute("INSERT INTO items (name) VALUES ('failover-lost')", transaction)
    const { name } = await home.writer(cluster.name)
    await home.api((rds) => rds.failoverDBCluster({ DBClusterIdentifier: cluster.name }))
    await until(
      'another writer',
      async () => {
        const writer = await home.writer(cluster.name)
        return writer.name !== name && writer.state === 'available'
      },
      WAIT_MS,
    )
    await cluster.execute("INSERT INTO items (name) VALUES ('failover-new')")
    await assert.rejects(cluster.end('commit', transaction), { message: /connection to the database has ended/ })
    assert.deepEqual(await cluster.rows("SELECT name FROM items WHERE name LIKE 'failover-%'"), [['failover-new']])
  })
})
