// e2e: if-time, alone
/** Global write forwarding between two real regions. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it, type TestContext } from 'node:test'
import { loginToken } from '../../support/api/login-token.ts'
import { PairedRegions, WEST } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { LedgerCluster } from '../../support/pool/ledger-cluster.ts'
import { PooledClients } from '../../support/pool/pooled-clients.ts'
import { PooledCluster, WAIT_MS_MAX } from '../../support/pool/pooled-cluster.ts'
import { DRIVERS, suiteOptions } from '../../support/pool/pooled-drivers.ts'

const SAMPLES = 20
const IAM_USER = {
  postgres: ['CREATE USER jane IN ROLE rds_iam', 'GRANT ALL ON entries TO jane'],
  mysql: [
    `CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`,
    'GRANT SELECT, INSERT ON shop.* TO jane',
  ],
}

for (const driver of DRIVERS)
  describe(`a secondary of ${driver.engine} with write forwarding`, suiteOptions(driver), () => {
    let regions: PairedRegions
    let east: LedgerCluster
    let west: LedgerCluster
    let lastId = 0
    const insert = (): string => `INSERT INTO entries VALUES (${--lastId}, 0)`
    const findLast = (): string => `SELECT ${driver.isReader} AS reader FROM entries WHERE id = ${lastId}`
    const modify = ({ cluster }: LedgerCluster, change: object) =>
      cluster.rds.modifyDBCluster({ DBClusterIdentifier: cluster.name, ApplyImmediately: true, ...change })

    before(async () => {
      const upArguments = ['--no-demo', '--memory-mib', '256', '--copies', '1']
      regions = await PairedRegions.start({ upArguments, roundTripMs: 20 })
      east = new LedgerCluster(await PooledCluster.in(regions.east, 'east', driver.engine), driver)
      west = new LedgerCluster(await PooledCluster.in(regions.west, 'west', driver.engine), driver)
      for (const { cluster } of [east, west]) await cluster.borealis('failure-detection', 'shared')
      // The default build of PostgreSQL has no IAM authentication.
      const version = driver.engine === 'postgres' && { EngineVersion: '17.12' }
      await east.create(1, { ...version, EnableIAMDatabaseAuthentication: true })
      using writer = await east.direct()
      for (const statement of IAM_USER[driver.engine]) await writer.query(statement)
      await east.cluster.borealis('global', 'create', 'world', 'east')
      await west.cluster.borealis('global', 'add', 'world', 'west', '--write-forwarding')
      await modify(east, { EnableGlobalWriteForwarding: true })
      await modify(west, { EnableIAMDatabaseAuthentication: true })
    })
    afterEach((t) => {
      if (!(t as TestContext).passed)
        for (const home of [regions.east, regions.west]) console.log(home.logs().slice(-5000))
    })
    after(() => regions[Symbol.asyncDispose]())

    it('writes on the primary, which does not see a local client', async () => {
      using client = await west.forwarding('west-1')
      await client.query(`CREATE TABLE origin (client varchar(100))`)
      await client.query(`INSERT INTO origin VALUES (${driver.client})`)
      using writer = await east.direct()
      assert.match(`${(await writer.query('SELECT client FROM origin'))[0]?.client}`, /127\.22\.0\.1$/)
    })

    for (const level of ['session', 'global'])
      it(`lets its reader wait for the writes that ${level} consistency covers`, async (t) => {
        using client = await west.forwarding('west-1', level)
        using other = await east.direct()
        const waitsMs: number[] = []
        let fallbacks = 0
        // A read goes to the writer if the reader is late, or if their positions could not be compared.
        const sample = async (): Promise<boolean> => {
          await (level === 'session' ? client : other).query(insert())
          const startedMs = performance.now()
          const rows = await client.query(findLast())
          assert.equal(rows.length, 1)
          if (rows[0]?.reader === 1) waitsMs.push(Math.round(performance.now() - startedMs))
          else fallbacks++
          return waitsMs.length === SAMPLES
        }
        await until('the reader has served the reads', sample, WAIT_MS_MAX)
        waitsMs.sort((a, b) => a - b)
        t.diagnostic(`median ${waitsMs[SAMPLES / 2]} ms, longest ${waitsMs.at(-1)} ms; ${fallbacks} on the writer`)
      })

    it('lets IAM users read, and refuses their writes', async () => {
      const { dnsName, port } = await west.cluster.endpoint('instance', 'west-1')
      const password = await loginToken(west.cluster.api.credentials, dnsName, 'jane', WEST, port)
      using client = await west.forwarding('west-1', 'session', { user: 'jane', password })
      await assert.rejects(client.query(insert()), /IAM/)
      assert.deepEqual(await client.query(findLast()), [])
    })

    it('gives no error in failovers of the primary', async (t) => {
      using ledger = new PooledClients(driver)
      for (const level of ['session', 'global'])
        await ledger.add(level, () => west.forwarding('west-1', level), 'statements', 'transactions')
      for (let i = 0; i < 2; i++) t.diagnostic(await ledger.across(() => east.failOver()))
      await east.check(ledger)
    })

    it('serves logins and eventual reads while the link is down, and writes when it is back', async (t) => {
      regions.relay.cut('refusing')
      t.after(() => regions.relay.heal())
      using writer = await east.direct()
      await writer.query(insert())
      using client = await west.forwarding('west-1', 'eventual')
      assert.deepEqual(await client.query(findLast()), [])
      const written = client.query(insert())
      regions.relay.heal()
      await written
      await until('the write arrives', async () => (await client.query(findLast()))[0]?.reader === 1, WAIT_MS_MAX)
    })

    it('changes direction in a switchover, which is only a pause for readers behind a proxy', async (t) => {
      await east.createProxy()
      using ledger = new PooledClients(driver)
      await ledger.add('proxy', () => east.proxied('read-only'), 'reads', 'reads')
      t.diagnostic(
        await ledger.across(() => east.cluster.borealis('global', 'switchover', 'world').then(() => east.settled())),
      )
      await ledger.add('forwarded', () => east.forwarding('east-1'), 'statements', 'transactions')
      await ledger.progress()
      await west.check(ledger)
    })

    it('disconnects the clients of its pools in a global failover, which may lose their commits', async () => {
      using client = await east.proxied('read-only')
      await east.cluster.borealis('global', 'failover', 'world', '--allow-data-loss')
      await assert.rejects(client.query('SELECT 1'))
    })
  })
