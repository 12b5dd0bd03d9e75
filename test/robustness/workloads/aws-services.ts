/** Instances use buckets, functions, IAM and log groups from other hosts than the active manager's, also after that has moved. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CloudWatchLogs } from '@aws-sdk/client-cloudwatch-logs'
import { IAM } from '@aws-sdk/client-iam'
import { type DBCluster, RDS } from '@aws-sdk/client-rds'
import { installDuckDb } from '../../../src/engine/packages/duckdb.ts'
import { loginToken } from '../../support/api/login-token.ts'
import type { Signing } from '../../support/api/signed-request.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { S3_CREDENTIALS, S3_REGION, S3Server } from '../../support/fakes/s3-server.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { isComplete, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { apiOf, askMysql, authorityFile, eventually, offer, resolveOn } from '../../support/hosts/outside-machine.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

const PASSWORD = 'correct-horse-battery'
/** The active manager is first on host-1, in zone a. */
const CLUSTERS = {
  pg: { Engine: 'aurora-postgresql', zone: 'b', log: 'postgresql', features: ['s3Import', 's3Export', 'Lambda'] },
  my: { Engine: 'aurora-mysql', zone: 'c', log: 'error', features: [undefined] },
} as const
const policy = (statement: object): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] })

/** Repeats a request, whose answer is lost if a busy machine costs the manager its lease. */
const create = (request: () => Promise<unknown>) =>
  eventually(`${request}`, () => request().catch((error: Error) => assert.match(`${error}`, /AlreadyExists/)))

export const awsServices: HostsWorkload = async (topology, resources) => {
  const functions = createServer(async (request, response) => response.end(`{"got": ${await text(request)}}`))
  resources.defer(() => functions.close().closeAllConnections())
  const s3 = resources.use(await S3Server.start())
  const { outside } = topology
  /** Commands and requests are given here. */
  const host = topology.hosts[2]
  let api: Signing
  let rds: RDS
  let mysqlName = ''
  const clusters = new Map<string, DBCluster>()

  const psql = (statement: string) => eventually(statement, () => host.borealis('psql', 'pg', '-XAtqc', statement))
  const mysql = (statements: readonly string[], user = 'boss', password = PASSWORD) =>
    eventually(`${statements}`, async () => {
      const from = topology.hosts[1].machine
      const address = await resolveOn(from, mysqlName)
      return askMysql({ from, name: mysqlName, address, user, password, authority: authorityFile(host) }, ...statements)
    })

  // The hosts cannot reach a registry.
  await installDuckDb(engineHome)
  await once(functions.listen(0, '127.0.0.1'), 'listening')
  const endpoint = await offer(outside.machine, s3.endpoint)
  const echo = await offer(outside.machine, `http://127.0.0.1:${(functions.address() as AddressInfo).port}`)
  const list = join(outside.home.root, 'functions.json')
  writeFileSync(list, JSON.stringify({ echo, upper: ['/usr/bin/tr', 'a-z', 'A-Z'] }))
  topology.setEnvironment({
    BOREALIS_BUCKETS: `s3://backups?endpoint=${endpoint}&region=${S3_REGION}`,
    BOREALIS_BACKUP_STORE: `s3://backups/store?endpoint=${endpoint}&region=${S3_REGION}`,
    BOREALIS_FUNCTIONS: list,
    AWS_ACCESS_KEY_ID: S3_CREDENTIALS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_CREDENTIALS.secretAccessKey,
  })

  async function createClusters(): Promise<void> {
    api = await apiOf(host)
    rds = resources.adopt(new RDS(api), (client) => client.destroy())
    const iam = new IAM(api)
    const trust = policy({ Principal: { Service: 'rds.amazonaws.com' }, Action: 'sts:AssumeRole' })
    await create(() => iam.createRole({ RoleName: 'sql', AssumeRolePolicyDocument: trust }))
    const PolicyDocument = policy({ Action: ['s3:*', 'lambda:InvokeFunction'], Resource: '*' })
    await create(() => iam.putRolePolicy({ RoleName: 'sql', PolicyName: 'all', PolicyDocument }))
    const { Role } = await eventually('the role', () => iam.getRole({ RoleName: 'sql' }))
    iam.destroy()
    for (const [name, { Engine, zone, log, features }] of Object.entries(CLUSTERS)) {
      const cluster = { DBClusterIdentifier: name, Engine }
      const master = { MasterUsername: 'boss', MasterUserPassword: PASSWORD }
      const options = { EnableCloudwatchLogsExports: [log], EnableIAMDatabaseAuthentication: name === 'my' }
      await create(() => rds.createDBCluster({ ...cluster, ...master, ...options }))
      for (const FeatureName of features)
        await create(() => rds.addRoleToDBCluster({ DBClusterIdentifier: name, RoleArn: Role?.Arn, FeatureName }))
      const instance = { DBInstanceIdentifier: `${name}-1`, DBInstanceClass: 'db.t4g.micro' }
      await create(() => rds.createDBInstance({ ...cluster, ...instance, AvailabilityZone: `local-1${zone}` }))
    }
    await host.statusWhen('both are available', isComplete)
    const { DBClusters = [] } = await eventually('the clusters', () => rds.describeDBClusters({}))
    for (const each of DBClusters) clusters.set(each.DBClusterIdentifier ?? '', each)
    mysqlName = clusters.get('my')?.Endpoint ?? ''
    await psql(`CREATE EXTENSION IF NOT EXISTS aws_s3 CASCADE; CREATE EXTENSION IF NOT EXISTS aws_lambda;
      CREATE TABLE IF NOT EXISTS goods AS SELECT generate_series(1, 1000) AS id`)
    await mysql([
      'CREATE DATABASE IF NOT EXISTS shop',
      'CREATE TABLE IF NOT EXISTS shop.goods (id int PRIMARY KEY)',
      "CREATE USER IF NOT EXISTS app IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'",
    ])
  }

  async function callFunctions(round: string): Promise<void> {
    const invoke = (name: string) => psql(`SELECT payload FROM aws_lambda.invoke('${name}', '"${round}"'::json)`)
    assert.equal(await invoke('echo'), `{"got": "${round}"}`)
    assert.equal(await invoke('upper'), `"${round.toUpperCase()}"`)
  }

  /** Both engines write to a bucket, and read what the other has written. */
  async function exchangeRows(round: string): Promise<void> {
    const uri = (key: string) => `aws_commons.create_s3_uri('backups', '${round}/${key}', 'local-1')`
    assert.equal(await psql(`SELECT rows_uploaded FROM aws_s3.query_export_to_s3('TABLE goods', ${uri('pg')})`), '1000')
    await mysql([
      'TRUNCATE shop.goods',
      `LOAD DATA FROM S3 's3://backups/${round}/pg' INTO TABLE shop.goods`,
      `SELECT id FROM shop.goods INTO OUTFILE S3 's3://backups/${round}/my' OVERWRITE ON`,
    ])
    const imported = await psql(`CREATE TEMP TABLE copy (id int);
          SELECT aws_s3.table_import_from_s3('copy', '', '', ${uri('my.part_00000')})`)
    assert.match(imported, /^1000 rows imported/)
  }

  async function logInWithToken(): Promise<void> {
    const token = await loginToken(api.credentials, mysqlName, 'app', api.region, 3306)
    assert.equal(await mysql(['SELECT CURRENT_USER()'], 'app', token), 'app@%')
  }

  async function findEachLogEntryOnce(round: string): Promise<void> {
    const logs = resources.adopt(new CloudWatchLogs(api), (client) => client.destroy())
    const find = async (logGroupName: string, phrase: string) => {
      const { events = [] } = await logs.filterLogEvents({ logGroupName, filterPattern: `"${phrase}"` })
      return events.length > 0 ? events.map(({ logStreamName }) => logStreamName) : assert.fail('no entry')
    }
    await psql(`DO $$ BEGIN RAISE WARNING 'mark of the %', '${round}'; END $$`)
    const mark = () => find('/aws/rds/cluster/pg/postgresql', `mark of the ${round}`)
    assert.deepEqual(await eventually('the entry', mark), ['pg-1'])
    const start = await eventually('the start', () => find('/aws/rds/cluster/my/error', 'ready for connections'))
    assert.equal(start[0], 'my-1')
    assert.deepEqual(await mark(), ['pg-1'])
  }

  async function exportCluster(round: string, exported: string): Promise<void> {
    const task = { ExportTaskIdentifier: `${round}-export` }
    const target = { S3BucketName: 'backups', S3Prefix: 'exports', IamRoleArn: 'x', KmsKeyId: 'x' }
    await create(() => rds.startExportTask({ ...task, ...target, SourceArn: clusters.get(exported)?.DBClusterArn }))
    const hasEnded = async () => {
      await pause(500)
      const [found] = (await rds.describeExportTasks(task).catch(() => undefined))?.ExportTasks ?? []
      return /COMPLETE|FAILED/.test(found?.Status ?? '') && found
    }
    const { Status, FailureCause } = await until('it has ended', hasEnded, 2 * SETTLE_MS_MAX)
    assert.equal(Status, 'COMPLETE', FailureCause ?? '')
    const key = new RegExp(`^exports/${round}-export/.*goods/.*\\.parquet$`)
    const [, file] = [...s3.objects].find(([name]) => key.test(name)) ?? []
    assert.equal(file?.toString('latin1', 0, 4), 'PAR1')
  }

  let rounds = 0
  async function useServices(): Promise<void> {
    const { instances } = await host.statusWhen('it responds', () => true)
    const places = instances.filter(({ cluster }) => cluster in CLUSTERS).map(({ machine }) => machine)
    assert.deepEqual(places.sort(), ['host-2', 'host-3'])
    const round = `round${++rounds}`
    const uses = [callFunctions, exchangeRows, logInWithToken, findEachLogEntryOnce, exportCluster]
    await Promise.all(uses.map((use) => use(round, rounds % 2 === 1 ? 'pg' : 'my')))
  }

  return {
    async grown() {
      await createClusters()
      assert.equal(`${await topology.hostOf('active manager')}`, 'host-1')
      await useServices()
    },
    across: (inject) => inject().then(useServices),
  }
}
