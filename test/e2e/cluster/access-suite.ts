/** The access of clients, and the exchange of names between a cluster and its clone (docs/spec/access.md). */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, before, describe, it } from 'node:test'
import { recordExchange } from '../../../src/cluster/access/exchanged-records.ts'
import type { Renames } from '../../../src/cluster/access/renames.ts'
import type { AccessMode } from '../../../src/engine/interface/client-access.ts'
import { withAccess } from '../../../src/records/clusters/cluster-access.ts'
import { SPLIT_TAG } from '../../../src/records/proxies/proxy-tags.ts'
import { defaultClusterSettings, defaultInstanceSettings } from '../../../src/records/settings/defaults.ts'
import { loginToken } from '../../support/api/login-token.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import {
  type Destination,
  PASSWORD,
  PooledCluster,
  policyOf,
  REFUSED,
  SUBNETS,
  WAIT_MS_MAX,
} from '../../support/pool/pooled-cluster.ts'
import { EmbeddedRegion } from '../../support/region/embedded-region.ts'

const CLOSED = /pg_hba.conf rejects|offline mode/
const READ_ONLY = /read.only/
const INSERT = 'INSERT INTO app.entries VALUES (1)'
const TICKS = 'SELECT count(*) FROM app.ticks'
/** Jobs run every second. */
const SOME_TICKS_MS = 2500
const UPGRADE_MS_MAX = 600_000
const ENGINES = {
  postgres: {
    versions: ['17.12', '18.6'],
    // With cluster cache management, readers are promoted in place.
    parameters: { shared_preload_libraries: 'pg_cron', apg_ccm_enabled: '1' },
    setup: [
      'CREATE EXTENSION pg_cron',
      `SELECT cron.schedule('1 second', 'INSERT INTO app.ticks VALUES (1)')`,
      'CREATE USER robot IN ROLE rds_iam',
      'CREATE USER denied IN ROLE rds_iam',
    ],
    session: ['SET extra_float_digits = 2', 'PREPARE total AS SELECT count(*) FROM app.entries'],
    setting: 'SHOW extra_float_digits',
    version: 'SHOW server_version',
    identifier: 'SELECT aurora_db_instance_identifier()',
    members: `SELECT string_agg(server_id, ',' ORDER BY server_id) FROM aurora_replica_status()`,
    isReader: `SELECT (current_setting('wal_keep_size') = '0')::int`,
  },
  mysql: {
    versions: ['8.0', '8.4'],
    parameters: {},
    setup: [
      'CREATE EVENT app.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO app.ticks VALUES (1)',
      `CREATE USER robot IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`,
      `CREATE USER denied IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`,
    ],
    session: ['SET div_precision_increment = 2', `PREPARE total FROM 'SELECT count(*) FROM app.entries'`],
    setting: 'SELECT @@div_precision_increment',
    version: 'SELECT @@version',
    identifier: 'SELECT @@aurora_server_id',
    members: 'SELECT group_concat(server_id ORDER BY server_id) FROM information_schema.replica_host_status',
    isReader: 'SELECT NOT @@log_replica_updates',
  },
} as const
const noMysql = await mysqlProblem()

/** `successor` becomes `shop`, which becomes `retired`. */
function renamesOf(successor: string, retired: string): Renames {
  const pairs = (suffix: string) =>
    [
      [`shop${suffix}`, retired + suffix],
      [successor + suffix, `shop${suffix}`],
    ] as const
  return { clusters: pairs(''), instances: ['-1', '-2'].flatMap(pairs), endpoints: [] }
}

export const describeAccess = (engine: keyof typeof ENGINES) =>
  describe(`clusters of ${engine} in a migration`, { skip: engine === 'mysql' && noMysql }, () => {
    const sql = ENGINES[engine]
    /** Some drivers begin every transaction that way. */
    const forcedInsert = engine === 'postgres' ? `BEGIN READ WRITE; ${INSERT}; COMMIT` : INSERT
    let embedded: EmbeddedRegion
    let shop: PooledCluster
    let proxy: Destination
    const control = () => embedded.region.control
    const record = (name: string) => control().store.cluster(name) ?? assert.fail(`no cluster ${name}`)
    const deadline = () => AbortSignal.timeout(WAIT_MS_MAX)
    const confirmed = (name: string) => control().access.confirmed(record(name).resourceId, deadline())
    const onWriter = async (name: string, ...statements: readonly string[]) =>
      shop.run(await shop.endpoint('writer', name), {}, ...statements)
    const enginePids = () =>
      new Set(
        embedded.region.hosts
          .seen()
          .values()
          .map(({ report }) => report?.enginePid),
      )

    function setAccess(name: string, mode: AccessMode): Promise<void> {
      control().access.set(record(name).resourceId, mode)
      return confirmed(name)
    }

    function settled(): Promise<unknown> {
      const isSettled = () =>
        [...control().clusters(), ...control().instances()].every(({ status }) => status === 'available')
      return until('all clusters are available', isSettled, UPGRADE_MS_MAX)
    }

    function addInstance(cluster: string, name: string): void {
      const settings = { ...defaultInstanceSettings(record(cluster)), instanceClass: 'db.t4g.micro' }
      control().createInstance({ name, cluster, zone: null, settings })
    }

    async function clone(name: string, access: AccessMode): Promise<void> {
      const spec = { name, zones: null, storageKey: null, settings: record('shop').settings, access }
      await control().atRestorePoint('shop', null, (point) => control().restoreCluster(spec, point))
      addInstance(name, `${name}-1`)
    }

    async function remove(name: string): Promise<void> {
      for (const each of control().store.instancesOf(name)) control().deleteInstance(each.name)
      control().deleteCluster(name)
      await until(`${name} is deleted`, () => control().store.cluster(name) === undefined, WAIT_MS_MAX)
    }

    /** Keeps trying a statement at an instance's own address, until all clusters are available. */
    async function neverSucceeds(instance: string, statement: string): Promise<void> {
      const address = control().store.instance(instance)?.address ?? null
      const to = { ...(await shop.endpoint('instance', instance)), address }
      const done = settled().then(() => true)
      do await assert.rejects(shop.run(to, {}, statement))
      while (!(await Promise.race([done, pause(20)])))
    }

    async function prepare(renames: Renames): Promise<void> {
      for (const [name] of renames.clusters) control().store.putCluster({ ...record(name), deployment: 'bgd-test' })
      await control().nameExchange.prepare(renames, deadline())
    }

    async function checkNames(version: string): Promise<void> {
      for (const [type, name] of [
        ['writer', 'shop'],
        ['reader', 'shop'],
        ['instance', 'shop-2'],
      ] as const)
        assert.match(await shop.run(await shop.endpoint(type, name), {}, sql.version), new RegExp(`^${version}`))
      await until(
        'SQL has the new names',
        async () => (await onWriter('shop', sql.identifier)) === record('shop').writer,
      )
      assert.equal(await onWriter('shop', sql.members), 'shop-1,shop-2')
    }

    before(async () => {
      embedded = await EmbeddedRegion.start()
      shop = await PooledCluster.in(embedded.home, 'shop', engine)
      for (const [i, version] of sql.versions.entries()) {
        const DBClusterParameterGroupName = `group-${i}`
        const DBParameterGroupFamily = `aurora-${engine === 'mysql' ? engine : 'postgresql'}${engine === 'mysql' ? version : version.split('.')[0]}`
        await shop.rds.createDBClusterParameterGroup({
          DBClusterParameterGroupName,
          DBParameterGroupFamily,
          Description: 'jobs',
        })
        for (const [ParameterName, ParameterValue] of Object.entries(sql.parameters))
          await shop.rds.modifyDBClusterParameterGroup({
            DBClusterParameterGroupName,
            Parameters: [{ ParameterName, ParameterValue, ApplyMethod: 'pending-reboot' }],
          })
      }
      await shop.create(1, {
        EngineVersion: sql.versions[0],
        DBClusterParameterGroupName: 'group-0',
        EnableIAMDatabaseAuthentication: true,
        StorageEncrypted: false,
      })
      const tables = ['entries', 'ticks'].map((name) => `CREATE TABLE app.${name} (id int)`)
      await onWriter('shop', 'CREATE SCHEMA app', ...tables, ...sql.setup)
    })
    after(() => embedded?.[Symbol.asyncDispose]())

    it('a closed cluster has no sessions, and begins none', async (t) => {
      const pids = enginePids()
      await using writing = await shop.connect(await shop.endpoint('writer'))
      await using reading = await shop.connect(await shop.endpoint('reader'))
      for (const statement of ['BEGIN', INSERT]) await writing.value(statement)
      const loggingIn = connect(record('shop').settings.port, control().store.instance('shop-1')?.address)
      const cutOff = once(loggingIn.resume(), 'close').catch(() => {})
      await once(loggingIn, 'connect')
      await onWriter('shop', 'SELECT 1')
      const startMs = performance.now()
      await setAccess('shop', 'closed')
      t.diagnostic(`closed in ${Math.round(performance.now() - startMs)} ms`)
      await assert.rejects(writing.value('COMMIT'))
      await assert.rejects(reading.value('SELECT 1'))
      await assert.rejects(onWriter('shop', 'SELECT 1'), CLOSED)
      assert.ok(loggingIn.destroyed, 'a login that began earlier could still complete')
      await cutOff
      assert.deepEqual(enginePids(), pids)
    })

    it('a new writer is never open', async (t) => {
      const pids = enginePids()
      control().failoverCluster('shop', 'shop-2')
      await neverSucceeds('shop-2', INSERT)
      t.diagnostic(enginePids().isDisjointFrom(pids) ? 'it has restarted' : 'it was promoted in place')
      await assert.rejects(onWriter('shop', 'SELECT 1'), CLOSED)
    })

    it('a clone of a closed cluster is open, with all privileges', async () => {
      // PostgreSQL's data then has the write guard.
      for (const mode of ['read-only', 'closed'] as const) await setAccess('shop', mode)
      await clone('copy', 'open')
      await settled()
      await onWriter('copy', INSERT)
      if (engine === 'mysql') await onWriter('copy', 'GRANT CONNECTION_ADMIN ON *.* TO robot')
      await remove('copy')
    })

    it('a read-only cluster refuses writes and runs no jobs, until it is open again', async () => {
      await setAccess('shop', 'read-only')
      await assert.rejects(onWriter('shop', forcedInsert), READ_ONLY)
      if (engine === 'mysql') await assert.rejects(onWriter('shop', 'FLUSH PRIVILEGES', INSERT), READ_ONLY)
      const ticks = await onWriter('shop', TICKS)
      await pause(SOME_TICKS_MS)
      assert.equal(await onWriter('shop', TICKS), ticks)
      await setAccess('shop', 'open')
      await onWriter('shop', INSERT)
      const reader = await shop.endpoint('reader')
      await until('jobs run', async () => Number(await shop.run(reader, {}, TICKS)) > Number(ticks), WAIT_MS_MAX)
      await setAccess('shop', 'read-only')
      const later = await onWriter('shop', TICKS)
      await setAccess('shop', 'closed')
      await pause(SOME_TICKS_MS)
      await setAccess('shop', 'read-only')
      assert.equal(await onWriter('shop', TICKS), later)
      await setAccess('shop', 'open')
    })

    it('a new cluster is closed from its first start', async () => {
      const { engine: kind, engineVersion, settings } = record('shop')
      control().createCluster({
        name: 'empty',
        engine: kind,
        engineVersion,
        masterUser: 'boss',
        masterPassword: PASSWORD,
        databaseName: null,
        zones: null,
        storageKey: null,
        settings: defaultClusterSettings(record('shop'), settings.port),
        access: 'closed',
      })
      addInstance('empty', 'empty-1')
      await neverSucceeds('empty-1', 'SELECT 1')
      await setAccess('empty', 'open')
      await onWriter('empty', 'CREATE SCHEMA app')
      await remove('empty')
    })

    it('a clone is read-only from its first start, and through an upgrade', async () => {
      await clone('green', 'read-only')
      await neverSucceeds('green-1', forcedInsert)
      await shop.rds.modifyDBCluster({
        DBClusterIdentifier: 'green',
        EngineVersion: sql.versions[1],
        DBClusterParameterGroupName: 'group-1',
        AllowMajorVersionUpgrade: true,
        ApplyImmediately: true,
      })
      await settled()
      await assert.rejects(onWriter('green', forcedInsert), READ_ONLY)
      addInstance('green', 'green-2')
      await settled()
    })

    it('an exchange restarts nothing, and the sessions of a proxy continue on the other version', async (t) => {
      proxy = await shop.createProxy('front')
      await shop.rds.createDBProxyEndpoint({
        DBProxyName: 'front',
        DBProxyEndpointName: 'both',
        VpcSubnetIds: SUBNETS,
        Tags: [SPLIT_TAG],
      })
      const { endpoints } = await shop.pool(
        'front',
        (pool) => pool.state === 'available' && pool.endpoints.length === 2,
      )
      await using split = await shop.connect(endpoints[1]!)
      await using session = await shop.connect(proxy)
      for (const statement of sql.session) await session.value(statement)
      await split.value(INSERT)
      await until('a read uses the reader', async () => (await split.value(sql.isReader)) === '1')
      const [pids, renames] = [enginePids(), renamesOf('green', 'old')]
      await prepare(renames)
      const future = { ...(await shop.endpoint('writer', 'green')), dnsName: (await shop.endpoint('writer')).dnsName }
      await shop.run(future, {}, 'SELECT 1')

      const startMs = performance.now()
      const hold = control().nameExchange.holdPools(record('shop').resourceId) ?? assert.fail('no hold')
      await hold.drained
      const waiting = session.value(INSERT)
      await setAccess('shop', 'closed')
      control().transaction(() => {
        control().access.set(record('green').resourceId, 'open')
        control().nameExchange.exchange(renames)
      })
      await confirmed('shop')
      hold.release()
      await waiting
      t.diagnostic(`writes paused for ${Math.round(performance.now() - startMs)} ms`)

      assert.match(await session.value(sql.version), new RegExp(`^${sql.versions[1]}`))
      assert.deepEqual([await session.value(sql.setting), await session.value('EXECUTE total')], ['2', '2'])
      // Its position in the other cluster would never be reached.
      assert.equal(await split.value(sql.isReader), '1')
      await checkNames(sql.versions[1])
      assert.deepEqual(enginePids(), pids)
      await assert.rejects(onWriter('old', 'SELECT 1'), CLOSED)
    })

    it('IAM policies for the replaced cluster apply to its successor', async () => {
      const UserName = 'app'
      await shop.iam.createUser({ UserName })
      for (const [Effect, user] of [
        ['Allow', '*'],
        ['Deny', 'denied'],
      ]) {
        const Resource = `arn:aws:rds-db:*:*:dbuser:${record('old').resourceId}/${user}`
        const PolicyDocument = policyOf({ Effect, Action: 'rds-db:connect', Resource })
        await shop.iam.putUserPolicy({ UserName, PolicyName: Effect, PolicyDocument })
      }
      const { AccessKey: key } = await shop.iam.createAccessKey({ UserName })
      const credentials = { accessKeyId: key?.AccessKeyId ?? '', secretAccessKey: key?.SecretAccessKey ?? '' }
      const logIn = async (to: Destination, user: string) =>
        shop.whoIs(to, { user, password: await loginToken(credentials, to.dnsName, user, 'local-1', to.port) })
      const writer = await shop.endpoint('writer')
      for (const to of [writer, proxy]) assert.equal(await logIn(to, 'robot'), 'robot')
      const PolicyDocument = policyOf({ Action: 'rds-db:connect', Resource: '*' })
      await shop.iam.putUserPolicy({ UserName, PolicyName: 'Allow', PolicyDocument })
      await assert.rejects(logIn(writer, 'denied'), REFUSED)
    })

    it('renamed instances fail over, and keep their new names', async () => {
      await shop.borealis('fault', 'crash', 'shop-1', 'node')
      await until('the reader takes over', () => record('shop').writer === 'shop-2', WAIT_MS_MAX)
      await settled()
      await confirmed('shop')
      await checkNames(sql.versions[1])
      await shop.run(proxy, {}, INSERT)
    })

    it('the next control plane completes an exchange that was only committed', async () => {
      const [pids, renames] = [enginePids(), renamesOf('old', 'green')]
      await using session = await shop.connect(proxy)
      await prepare(renames)
      await setAccess('shop', 'closed')
      const waiting = session.value(INSERT)
      const { store } = control()
      await control().loops.stop()
      store.transaction(() => {
        store.putCluster(withAccess(record('old'), 'open'))
        recordExchange(store, control(), renames)
      })
      await embedded.restart()
      await waiting
      await confirmed('shop')
      await checkNames(sql.versions[0])
      assert.deepEqual(enginePids(), pids)
    })
  })
