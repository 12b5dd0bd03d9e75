// e2e: if-time
/** A global database of MySQL in two real regions. `test/e2e/global/global-switchovers.test.ts` is the long form. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { GlobalDatabase, PATIENCE_MS, type Side } from '../../support/global/global-database.ts'
import { MYSQL } from '../../support/global/global-mysql.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { unusedSocketRows } from '../../support/security/security-page.ts'

describe('a global database of MySQL', { skip: (await mysqlProblem()) ?? false }, () => {
  let database: GlobalDatabase
  const test = (title: string, body: () => Promise<void>) => it(title, () => database.explaining(body))
  before(async () => {
    const upArguments = ['--no-demo', '--memory-mib', '256', '--copies', '1']
    database = await GlobalDatabase.start(MYSQL, {
      upArguments,
      roundTripMs: 20,
    })
    await database.explaining(() => database.create())
  })
  after(() => database[Symbol.asyncDispose]())

  const setIamAuthentication = ({ home, cluster }: Side, EnableIAMDatabaseAuthentication: boolean) =>
    home.api((rds) =>
      rds.modifyDBCluster({ DBClusterIdentifier: cluster, EnableIAMDatabaseAuthentication, ApplyImmediately: true }),
    )

  test('refuses all changes on the secondary', async () => {
    const { secondary } = database
    const session = await database.connectTo(secondary)
    try {
      for (const statement of [
        `INSERT INTO ledger VALUES (0, '')`,
        'DROP TABLE ledger',
        'CREATE USER joe',
        'SET GLOBAL super_read_only = OFF',
        'STOP REPLICA',
        'CALL mysql.rds_stop_replication',
        `CALL mysql.rds_set_configuration('binlog retention hours', 1)`,
      ])
        await assert.rejects(session.query(statement), /super-read-only|Access denied|on the writer/, statement)
    } finally {
      session.destroy()
    }
    const servesLog = async () => !(await unusedSocketRows(secondary.home)).includes('TCP 127.21.0.2:*')
    await until('the server of the binary log is found', servesLog, PATIENCE_MS)
  })

  test("has Aurora's tables about the global database, and accepts tokens of IAM of the secondary's region", async () => {
    const { primary, secondary } = database
    await Promise.all([primary, secondary].map((side) => setIamAuthentication(side, true)))
    await database.ask(
      () => database.connectTo(primary),
      `CREATE USER IF NOT EXISTS jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`,
    )
    const clusters = `SELECT aws_region AS region, last_lag_calculation_timestamp > '2000-01-01' AS isRecent
      FROM information_schema.aurora_global_db_status WHERE highest_lsn_written > 0 AND rpo_lag_in_milliseconds >= 0 ORDER BY 1`
    const instances = `SELECT server_id AS name, session_id = 'MASTER_SESSION_ID' AS isWriter
      FROM information_schema.aurora_global_db_instance_status WHERE visibility_lag_in_msec >= 0 ORDER BY aws_region`
    for (const side of [primary, secondary]) {
      const twoRows = (sql: string) =>
        database.ask(
          () => database.connectTo(side),
          sql,
          ({ length }) => length === 2,
        )
      assert.deepEqual(await twoRows(clusters), [
        { region: primary.region, isRecent: '0' },
        { region: secondary.region, isRecent: '1' },
      ])
      assert.deepEqual(await twoRows(instances), [
        { name: `${primary.cluster}-1`, isWriter: '1' },
        { name: `${secondary.cluster}-1`, isWriter: '0' },
      ])
    }

    const { home, cluster, region } = secondary
    const { id, secret } = await readAccessKey(homeAt(home.root))
    const { dnsName = '' } = (await home.status()).endpoints.find(({ type }) => type === 'instance') ?? {}
    const token = await loginToken({ accessKeyId: id, secretAccessKey: secret }, dnsName, 'jane', region)
    const login = ['--user=jane', `--password=${token}`, '--enable-cleartext-plugin', '--database=information_schema']
    const logsIn = async () => (await home.borealis('mysql', cluster, ...login, '-e', 'SELECT 7')).status === 0
    await until('jane logs in to the secondary', logsIn, PATIENCE_MS)
  })

  test('switches over without losing a transaction', async () => {
    await using load = database.load(database.secondary)
    await database.switchOver(load)
    await database.untilHas(database.secondary, [...load.acknowledged.keys()])
  })

  test('keeps what a failover has lost in a branch, and the old primary rejoins without a complete copy', async () => {
    const { lost, branch } = await database.failOver()
    const { secondary } = database
    assert.deepEqual(await database.reseedsOf(secondary), [])
    assert.match(
      await succeeds(secondary.home, 'diff', branch, '--with', secondary.cluster),
      new RegExp(`\\b${lost[0]}\\b`),
    )
  })
})
