// e2e: if-time
/** Manages clusters through the API of a region with real engines. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { after, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { CloudWatchLogsClient, FilterLogEventsCommand } from '@aws-sdk/client-cloudwatch-logs'
import { CreateKeyCommand, DisableKeyCommand, EnableKeyCommand, KMSClient } from '@aws-sdk/client-kms'
import {
  AddTagsToResourceCommand,
  CreateDBClusterCommand,
  CreateDBClusterEndpointCommand,
  CreateDBClusterParameterGroupCommand,
  CreateDBInstanceCommand,
  type DBCluster,
  type DBInstance,
  DeleteDBClusterCommand,
  DeleteDBInstanceCommand,
  DescribeDBClusterEndpointsCommand,
  DescribeDBClustersCommand,
  DescribeDBInstancesCommand,
  DescribeDBLogFilesCommand,
  DescribeEventsCommand,
  DownloadDBLogFilePortionCommand,
  FailoverDBClusterCommand,
  ModifyDBClusterCommand,
  ModifyDBClusterParameterGroupCommand,
  ModifyDBInstanceCommand,
  type Parameter,
  RDSClient,
  RebootDBInstanceCommand,
  ResetDBClusterParameterGroupCommand,
  RestoreDBClusterToPointInTimeCommand,
  StartDBClusterCommand,
  waitUntilDBClusterAvailable,
  waitUntilDBClusterDeleted,
  waitUntilDBInstanceAvailable,
  waitUntilDBInstanceDeleted,
} from '@aws-sdk/client-rds'
import pg from 'pg'
import { homeAt } from '../../../src/host/home/home.ts'
import { connectAsSuperuser } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'
import { filesWith, openPlaces, privateKeys } from '../../support/security/secret-leaks.ts'

const cluster = { DBClusterIdentifier: 'shop' }
const group = { DBClusterParameterGroupName: 'shop' }
const PASSWORD = 'correct-horse-battery'
const OTHER_PASSWORD = 'battery-horse-correct'
/** The maximum distance between two times in the log. */
const FOUND_WITHIN_MS = 1100

describe('a cluster that is managed through the API', () => {
  let home: RegionHome
  let client: RDSClient
  let keys: KMSClient
  let logs: CloudWatchLogsClient
  let ownKey = ''
  let otherKey = ''
  let password = PASSWORD
  withSharedRegion(async (shared) => {
    home = shared
    const { output } = await home.borealis('credentials', '--format', 'env')
    const value = (name: string): string => new RegExp(`^export ${name}=(.*)$`, 'm').exec(output)?.[1] ?? ''
    const settings = {
      // The region has chosen a free port.
      endpoint: value('AWS_ENDPOINT_URL'),
      region: value('AWS_REGION'),
      credentials: { accessKeyId: value('AWS_ACCESS_KEY_ID'), secretAccessKey: value('AWS_SECRET_ACCESS_KEY') },
    }
    client = new RDSClient(settings)
    keys = new KMSClient(settings)
    logs = new CloudWatchLogsClient(settings)
    const newKey = async () => (await keys.send(new CreateKeyCommand({}))).KeyMetadata?.Arn ?? ''
    ownKey = await newKey()
    otherKey = await newKey()
  })
  after(() => {
    client?.destroy()
    keys?.destroy()
    logs?.destroy()
  })

  const wait = () => ({ client, maxWaitTime: 120, minDelay: 0.2, maxDelay: 0.5 })
  const described = async (): Promise<DBCluster> =>
    (await client.send(new DescribeDBClustersCommand(cluster))).DBClusters?.[0] ??
    assert.fail('the cluster does not exist')
  const writerOf = ({ DBClusterMembers = [] }: DBCluster) =>
    DBClusterMembers.find(({ IsClusterWriter }) => IsClusterWriter)?.DBInstanceIdentifier
  const instanceNamed = async (DBInstanceIdentifier: string): Promise<DBInstance> => {
    const { DBInstances = [] } = await client.send(new DescribeDBInstancesCommand({ DBInstanceIdentifier }))
    return DBInstances[0] ?? assert.fail(`${DBInstanceIdentifier} does not exist`)
  }
  const addInstance = async (DBInstanceIdentifier: string, { DBClusterIdentifier } = cluster): Promise<void> => {
    const of = { DBClusterIdentifier, Engine: 'aurora-postgresql', DBInstanceClass: 'db.t4g.micro' }
    await client.send(new CreateDBInstanceCommand({ ...of, DBInstanceIdentifier }))
    await waitUntilDBInstanceAvailable(wait(), { DBInstanceIdentifier })
  }
  /** Queries the writer as the master user. @param name the name to verify in the certificate */
  const ask = async (text: string, name = '', of = 'shop'): Promise<unknown> => {
    const { host, port } = await home.writer(of)
    const ssl = { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), host, servername: name }
    const session = new pg.Client({ host, port, ssl, user: 'boss', password, database: 'goods' })
    await session.connect()
    try {
      return Object.values((await session.query({ text, rowMode: 'array' })).rows[0] ?? [])[0]
    } finally {
      await session.end()
    }
  }
  const setParameter = (ParameterName: string, ParameterValue: string, ApplyMethod: Parameter['ApplyMethod']) => {
    const Parameters = [{ ParameterName, ParameterValue, ApplyMethod }]
    return client.send(new ModifyDBClusterParameterGroupCommand({ ...group, Parameters }))
  }

  it('is created with its master user and database', async () => {
    const DBParameterGroupFamily = 'aurora-postgresql17'
    await client.send(new CreateDBClusterParameterGroupCommand({ ...group, DBParameterGroupFamily, Description: 'd' }))
    const user = { MasterUsername: 'boss', MasterUserPassword: PASSWORD, DatabaseName: 'goods' }
    const spec = { ...cluster, ...group, ...user, Engine: 'aurora-postgresql', KmsKeyId: ownKey }
    await client.send(new CreateDBClusterCommand(spec))
    await addInstance('shop-1')
    assert.equal(await ask('SELECT current_user'), 'boss')
    const { Endpoint, Status } = await described()
    assert.match(Endpoint ?? '', /^shop\.cluster-[a-z0-9]{12}\.local-1\.rds\.borealis\.internal$/)
    assert.equal(Status, 'available')
  })

  it('applies parameters at once or with a reboot', async () => {
    await setParameter('work_mem', '{DBInstanceClassMemory/65536}', 'immediate')
    await until('the parameter has its new value', async () => (await ask('SHOW work_mem')) === '16MB')
    await setParameter('max_connections', '77', 'pending-reboot')
    const status = async () => (await described()).DBClusterMembers?.[0]?.DBClusterParameterGroupStatus
    assert.equal(await status(), 'pending-reboot')
    await setParameter('rds.logical_replication', '1', 'pending-reboot')
    assert.equal(await ask('SHOW max_connections'), '112')
  })

  it('can get a reader while pending parameters would be too small for it', async () => {
    await addInstance('shop-2')
    assert.equal(writerOf(await described()), 'shop-1')
  })

  it('has its pending parameters after a reboot', async () => {
    await client.send(new RebootDBInstanceCommand({ DBInstanceIdentifier: 'shop-1' }))
    await waitUntilDBInstanceAvailable(wait(), { DBInstanceIdentifier: 'shop-1' })
    assert.equal(await ask('SHOW max_connections'), '77')
  })

  it('keeps its last working parameters after a reboot with values with which the engine cannot start', async () => {
    const id = { DBInstanceIdentifier: 'shop-1' }
    const before = await ask('SHOW shared_buffers')
    await assert.rejects(setParameter('shared_preload_libraries', '/tmp/evil.so', 'pending-reboot'), {
      name: 'InvalidParameterValue',
      message: /allowed are auto_explain,.*pg_stat_statements/,
    })
    // One value needs more memory than the instance has; the other one conflicts with an existing replication slot.
    await setParameter('shared_buffers', '{DBInstanceClassMemory/4096}', 'pending-reboot')
    await ask(`SELECT pg_create_logical_replication_slot('kept', 'test_decoding')`)
    await setParameter('rds.logical_replication', '0', 'pending-reboot')
    // Like an earlier version, which accepted any library.
    const control = new DatabaseSync(homeAt(home.root).control)
    control
      .prepare(
        `INSERT INTO parameter_value SELECT id, 'cluster', 'shop', 'session_preload_libraries', ?, 'immediate' FROM account`,
      )
      .run('/tmp/evil.so')
    control.close()
    await client.send(new RebootDBInstanceCommand(id))
    await waitUntilDBInstanceAvailable(wait(), id)
    assert.deepEqual([await ask('SHOW shared_buffers'), await ask('SHOW wal_level')], [before, 'logical'])
    const names = ['shared_buffers', 'rds.logical_replication', 'session_preload_libraries']
    const messageOf = async () => `${(await instanceNamed('shop-1')).StatusInfos?.[0]?.Message}`
    await until('the instance reports the parameters that are not applied', async () => {
      const message = await messageOf()
      return names.every((name) => message.includes(name))
    })
    assert.match(
      await messageOf(),
      /shared_buffers = \d+ \(it needs \d+ MiB of shared memory, but the instance has \d+/,
    )
    const { DBClusterMembers = [] } = await described()
    const member = DBClusterMembers.find(({ DBInstanceIdentifier }) => DBInstanceIdentifier === 'shop-1')
    assert.equal(member?.DBClusterParameterGroupStatus, 'failed-to-apply')
    const { Events = [] } = await client.send(
      new DescribeEventsCommand({
        SourceType: 'db-instance',
        SourceIdentifier: 'shop-1',
        EventCategories: ['failure'],
      }),
    )
    for (const name of names)
      assert(
        Events.some(({ Message = '' }) => Message.includes(name)),
        name,
      )
    await ask(`SELECT pg_drop_replication_slot('kept')`)
    const reset = ['shared_buffers', 'session_preload_libraries'].map(
      (ParameterName): Parameter => ({ ParameterName, ApplyMethod: 'pending-reboot' }),
    )
    await client.send(new ResetDBClusterParameterGroupCommand({ ...group, Parameters: reset }))
    await setParameter('rds.logical_replication', '1', 'pending-reboot')
    await until(
      'the instance reports no problem',
      async () => (await instanceNamed('shop-1')).StatusInfos?.length !== 1,
    )
  })

  it('fails over without losing rows, and logical replication continues at its position', async () => {
    await ask(`SELECT pg_create_logical_replication_slot('changes', 'test_decoding')`)
    await ask('CREATE TABLE kept AS SELECT 1')
    await client.send(new FailoverDBClusterCommand({ ...cluster, TargetDBInstanceIdentifier: 'shop-2' }))
    await until('another instance is the writer', async () => writerOf(await described()) === 'shop-2', 60_000)
    await waitUntilDBClusterAvailable(wait(), cluster)
    assert.equal(await ask('SELECT count(*)::int FROM kept'), 1)
    const inserts = `FROM pg_logical_slot_get_changes('changes', NULL, NULL) WHERE data LIKE '%INSERT%'`
    assert.equal(
      await ask(`SELECT string_agg(data, ';') ${inserts}`),
      'table public.kept: INSERT: "?column?"[integer]:1',
    )
    // A slot on a reader would prevent the writer from removing dead rows.
    await waitUntilDBInstanceAvailable(wait(), { DBInstanceIdentifier: 'shop-1' })
    const { port } = await home.writer('shop')
    const reader = await connectAsSuperuser(join(home.root, 'instances', 'shop-1', 'run'), port)
    assert.equal((await reader.query('SELECT FROM pg_replication_slots')).rowCount, 0)
    await reader.end()
    await ask(`SELECT pg_drop_replication_slot('changes')`)
  })

  it('is invisible to another account', async () => {
    const made = await home.borealis('account', 'create', 'Test Team')
    const id = /\d{12}/.exec(made.output)?.[0] ?? ''
    const { output } = await home.borealis('credentials', '--account', 'test team')
    const value = (name: string): string => new RegExp(`^${name} = (.*)$`, 'm').exec(output)?.[1] ?? ''
    const credentials = { accessKeyId: value('aws_access_key_id'), secretAccessKey: value('aws_secret_access_key') }
    const other = new RDSClient({
      endpoint: `http://${(await home.status()).api}`,
      region: value('region'),
      credentials,
    })
    assert.deepEqual((await other.send(new DescribeDBClustersCommand({}))).DBClusters, [])
    await assert.rejects(other.send(new DescribeDBClustersCommand(cluster)), { name: 'DBClusterNotFoundFault' })
    assert.match((await home.borealis('account', 'list')).output, new RegExp(`^${id} +Test Team +[\\d-]+ +0$`, 'm'))
    assert.equal((await home.borealis('account', 'delete', id)).status, 0)
    await assert.rejects(other.send(new DescribeDBClustersCommand({})), { name: 'InvalidClientTokenId' })
    other.destroy()
  })

  it('returns its log files', async () => {
    const instance = { DBInstanceIdentifier: 'shop-2' }
    const { DescribeDBLogFiles: files = [] } = await client.send(new DescribeDBLogFilesCommand(instance))
    const LogFileName = files.find((file) => file.LogFileName?.startsWith('error/postgresql.log.'))?.LogFileName
    assert.ok(LogFileName !== undefined)
    const portion = await client.send(new DownloadDBLogFilePortionCommand({ ...instance, LogFileName, Marker: '0' }))
    assert.match(portion.LogFileData ?? '', /database system/)
  })

  /** Entries of exported logs. */
  const logged = async (name: string, filterPattern: string): Promise<readonly string[]> => {
    const input = { logGroupName: `/aws/rds/cluster/${name}/postgresql`, filterPattern }
    const { events = [] } = await logs.send(new FilterLogEventsCommand(input)).catch(() => ({ events: [] }))
    return events.map(({ logStreamName, message }) => `${logStreamName}: ${message}`)
  }

  it('exports its logs', async () => {
    const exported = { EnableLogTypes: ['postgresql'] }
    await client.send(new ModifyDBClusterCommand({ ...cluster, CloudwatchLogsExportConfiguration: exported }))
    await assert.rejects(ask('SELECT 1/0'), /division by zero/)
    const found = await until('the error is exported', async () => {
      const entries = await logged('shop', 'ERROR "division by zero"')
      return entries.length > 0 && entries
    })
    assert.match(found.join('\n'), /^shop-2: [^\n]*boss@goods[^\n]*$/)
  })

  it('does not reveal secrets in logs, views, process lists and readable files', async () => {
    await setParameter('log_statement', 'all', 'immediate')
    await until('statements are logged', async () => (await ask('SHOW log_statement')) === 'all')
    await ask(`CREATE ROLE watcher LOGIN IN ROLE pg_monitor PASSWORD 'watch-them-all'`)
    const changed = new ModifyDBClusterCommand({ ...cluster, MasterUserPassword: "it's-another-one" })
    await client.send(changed)
    password = "it's-another-one"
    await until('the new password works', () => ask('SELECT true').catch(() => false))
    const { output } = await home.borealis('credentials', '--format', 'env')
    const apiKey = /SECRET_ACCESS_KEY=(.*)/.exec(output)?.[1] ?? assert.fail('no key')
    const keys = privateKeys(home)
    assert(keys.length >= 3, 'the keys of two servers and of a reader')
    const secrets = [PASSWORD, password, 'watch-them-all', apiKey, ...keys]
    const recoveryKey = (await home.borealis('snapshot', 'key')).output.trim()
    assert.equal(recoveryKey.length, 48)
    assert.deepEqual(filesWith(home, [...secrets, recoveryKey]), [])

    const places = openPlaces(home)
    for (const { name, host, port } of (await home.status()).instances) {
      const ssl = { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), host }
      const user = { user: 'watcher', password: 'watch-them-all', database: 'goods' }
      const watcher = await until(`${name} knows the role`, async () => {
        const session = new pg.Client({ host, port, ssl, ...user })
        return session.connect().then(
          () => session,
          () => undefined,
        )
      })
      for (const view of ['pg_settings', 'pg_stat_wal_receiver', 'pg_stat_replication', 'pg_stat_ssl'])
        places.set(`${view} of ${name}`, JSON.stringify((await watcher.query(`SELECT * FROM ${view}`)).rows))
      await watcher.end()
      const instance = { DBInstanceIdentifier: name }
      const { DescribeDBLogFiles: files = [] } = await client.send(new DescribeDBLogFilesCommand(instance))
      for (const { LogFileName } of files) {
        const portion = new DownloadDBLogFilePortionCommand({ ...instance, LogFileName })
        places.set(`${LogFileName} of ${name}`, (await client.send(portion)).LogFileData ?? '')
      }
    }
    const texts = [...places.values()].join('\n')
    assert.match(texts, /CREATE ROLE watcher LOGIN IN ROLE pg_monitor PASSWORD '\*\*\*'/)
    assert.match(texts, /sslkey=/)
    for (const [place, text] of places)
      for (const secret of secrets) assert(!text.includes(secret), `${place} shows ${secret.slice(0, 4)}...`)
  })

  it('can be restored to a time and cloned, which creates independent clusters', async () => {
    await ask('CREATE TABLE moments AS SELECT 1 AS n')
    await pause(FOUND_WITHIN_MS)
    const RestoreToTime = new Date()
    await pause(FOUND_WITHIN_MS)
    await ask('INSERT INTO moments SELECT 2')
    await client.send(new ModifyDBClusterCommand({ ...cluster, MasterUserPassword: OTHER_PASSWORD }))
    password = OTHER_PASSWORD
    await until('the new password works', () => ask('SELECT true').catch(() => false))
    const of = { SourceDBClusterIdentifier: 'shop' }
    const past = { DBClusterIdentifier: 'past', KmsKeyId: otherKey }
    const clone = { DBClusterIdentifier: 'clone', RestoreType: 'copy-on-write', UseLatestRestorableTime: true }
    const early = new RestoreDBClusterToPointInTimeCommand({ ...past, ...of, RestoreToTime: new Date(0) })
    await assert.rejects(client.send(early), { Code: 'InvalidParameterValue' })
    await client.send(new RestoreDBClusterToPointInTimeCommand({ ...past, ...of, RestoreToTime }))
    await client.send(new RestoreDBClusterToPointInTimeCommand({ ...clone, ...of }))
    await Promise.all([addInstance('past-1', past), addInstance('clone-1', clone)])
    const inIt = 'SELECT count(*)::int FROM moments'
    // The password is the current one, because the old one may no longer be known.
    await until('the restored cluster has the password of its source', () =>
      ask('SELECT true', '', 'past').catch(() => false),
    )
    assert.deepEqual([await ask(inIt, '', 'past'), await ask(inIt, '', 'clone'), await ask(inIt)], [1, 2, 2])
    await ask('DELETE FROM moments', '', 'clone')
    assert.equal(await ask(inIt), 2)
  })

  it('stops while its KMS key is disabled, unlike its clones with other keys', async () => {
    const id = { DBClusterIdentifier: 'past' }
    const status = async () => (await client.send(new DescribeDBClustersCommand(id))).DBClusters?.[0]?.Status
    await ask('INSERT INTO moments SELECT 3', '', 'past')
    await keys.send(new DisableKeyCommand({ KeyId: otherKey }))
    await until('it has stopped', async () =>
      (await home.status()).instances.every(({ cluster: of, pid }) => of !== 'past' || pid === null),
    )
    assert.equal(await status(), 'inaccessible-encryption-credentials-recoverable')
    await assert.rejects(client.send(new StartDBClusterCommand(id)), { Code: 'KMSKeyNotAccessibleFault' })
    assert.equal(await ask('SELECT count(*)::int FROM moments'), 2)
    await keys.send(new EnableKeyCommand({ KeyId: otherKey }))
    await waitUntilDBInstanceAvailable(wait(), { DBInstanceIdentifier: 'past-1' })
    assert.equal(await ask('SELECT count(*)::int FROM moments', '', 'past'), 2)
    for (const name of ['past', 'clone']) {
      await home.succeeds('cluster', 'delete', name)
    }
  })

  it('can rename an instance, which changes nothing else', async () => {
    const before = await instanceNamed('shop-2')
    await client.send(
      new AddTagsToResourceCommand({ ResourceName: before.DBInstanceArn, Tags: [{ Key: 'for', Value: 'b' }] }),
    )
    const endpoint = { DBClusterEndpointIdentifier: 'picked', ...cluster, EndpointType: 'ANY' }
    await client.send(new CreateDBClusterEndpointCommand({ ...endpoint, StaticMembers: ['shop-2'] }))
    const rename = { DBInstanceIdentifier: 'shop-2', NewDBInstanceIdentifier: 'boss' }
    await assert.rejects(
      client.send(
        new ModifyDBInstanceCommand({ ...rename, NewDBInstanceIdentifier: 'shop-1', ApplyImmediately: true }),
      ),
      { name: 'DBInstanceAlreadyExistsFault' },
    )
    const waits = await client.send(new ModifyDBInstanceCommand(rename))
    assert.equal(waits.DBInstance?.DBInstanceStatus, 'available')
    assert.equal(waits.DBInstance?.PendingModifiedValues?.DBInstanceIdentifier, 'boss')
    const now = await client.send(new ModifyDBInstanceCommand({ ...rename, ApplyImmediately: true }))
    assert.equal(now.DBInstance?.DBInstanceStatus, 'renaming')
    await waitUntilDBInstanceDeleted(wait(), { DBInstanceIdentifier: 'shop-2' })
    await waitUntilDBInstanceAvailable(wait(), { DBInstanceIdentifier: 'boss' })
    const after = await instanceNamed('boss')
    assert.deepEqual([after.DbiResourceId, after.PendingModifiedValues], [before.DbiResourceId, {}])
    assert.equal(after.DBInstanceArn, before.DBInstanceArn?.replace(/shop-2$/, 'boss'))
    assert.deepEqual(after.TagList, [{ Key: 'for', Value: 'b' }])
    assert.equal(writerOf(await described()), 'boss')
    const { DBClusterEndpoints = [] } = await client.send(
      new DescribeDBClusterEndpointsCommand({ DBClusterEndpointIdentifier: 'picked' }),
    )
    assert.deepEqual(DBClusterEndpoints[0]?.StaticMembers, ['boss'])
    assert.match(after.Endpoint?.Address ?? '', /^boss\./)
    assert.equal(await ask('SELECT aurora_db_instance_identifier()', after.Endpoint?.Address), 'boss')
    assert.equal(await ask('SELECT count(*)::int FROM kept'), 1)
    await until('the reader follows the renamed writer', async () =>
      (await home.status()).instances.some(
        ({ name, state, lagMs }) => name === 'shop-1' && state === 'available' && lagMs !== null,
      ),
    )
  })

  it('can be renamed, which keeps its tags, and deleted', async () => {
    const { DBClusterArn: ResourceName } = await described()
    await client.send(new AddTagsToResourceCommand({ ResourceName, Tags: [{ Key: 'team', Value: 'a' }] }))
    const other = { DBClusterIdentifier: 'store' }
    await client.send(
      new ModifyDBClusterCommand({ ...cluster, NewDBClusterIdentifier: 'store', ApplyImmediately: true }),
    )
    await waitUntilDBClusterAvailable(wait(), other)
    const { DBClusters: [renamed] = [] } = await client.send(new DescribeDBClustersCommand(other))
    assert.deepEqual(renamed?.TagList, [{ Key: 'team', Value: 'a' }])
    await until('the certificates have the new name', () =>
      ask('SELECT true', renamed?.Endpoint, 'store').catch(() => false),
    )
    for (const DBInstanceIdentifier of ['shop-1', 'boss']) {
      await client.send(new DeleteDBInstanceCommand({ DBInstanceIdentifier }))
      await waitUntilDBInstanceDeleted(wait(), { DBInstanceIdentifier })
      const last = await logged('store', '"database system is shut down"')
      assert.ok(last.some((entry) => entry.startsWith(DBInstanceIdentifier)))
    }
    await client.send(new DeleteDBClusterCommand({ ...other, SkipFinalSnapshot: true }))
    await waitUntilDBClusterDeleted(wait(), other)
  })

  it('can be created, modified and deleted with the command line, which prints the progress', async () => {
    assert.equal(await home.succeeds('cluster', 'create', 'small', '--no-wait'), 'cluster small is being created\n')
    const isThere = async () => JSON.parse(await home.succeeds('cluster', 'describe', 'small')).Status === 'available'
    await until('the cluster is available', isThere)
    const changed = await home.succeeds('cluster', 'modify', 'small', '--deletion-protection')
    assert.match(changed, /^ +\d+\.\d s {2}instance small-1: available\ncluster small is changed\n$/m)
    const refused = await home.borealis('cluster', 'delete', 'small')
    assert.equal(refused.status, 1)
    assert.match(refused.output, /^borealis: InvalidParameterCombination: Cannot delete protected Cluster, [^\n]*\n$/)
    assert.equal((await home.writer('small')).state, 'available')
    const renamed = await home.succeeds('instance', 'modify', 'small-1', '--rename', 'only')
    assert.match(renamed, /instance small-1: renaming\n.*instance only: available\ninstance only is changed\n$/s)
    await home.succeeds('cluster', 'modify', 'small', '--no-deletion-protection')
    assert.match(await home.succeeds('cluster', 'stop', 'small'), /cluster small: stopped\ncluster small is stopped\n$/)
    assert.match(
      await home.succeeds('cluster', 'start', 'small'),
      /instance only: available\ncluster small is available\n$/,
    )
    assert.match(
      await home.succeeds('cluster', 'delete', 'small'),
      /instance only: deleting\n.*cluster small is deleted\n$/s,
    )
    assert.doesNotMatch(await home.succeeds('cluster', 'list'), /small/)
  })

  it('has events for all of this', async () => {
    const { Events = [] } = await client.send(new DescribeEventsCommand({}))
    const messages = Events.map(({ Message }) => Message)
    for (const message of [
      'DB cluster created.',
      'Completed failover to DB instance: shop-2.',
      'DB instance shutdown.',
      'DB instance restarted.',
      'Renamed instance from shop-2 to boss.',
      'Renamed cluster from shop to store.',
      'DB cluster deleted.',
    ])
      assert.ok(messages.includes(message), message)
  })
})
