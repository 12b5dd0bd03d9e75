// e2e: release, alone
/**
 * `rds.global_db_rpo` and the status functions in real instances of both engines. The test plays the region, so it needs no waiting
 * for the limit. Run it with `node_modules/.bin/node --test test/e2e/global/held-commits.test.ts`.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { GLOBAL_RPO, type GlobalStatus } from '../../../src/engine/interface/global-database.ts'
import { volumeName } from '../../../src/protocol/lsn.ts'
import { replicationName } from '../../../src/system/crypto/certificates.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'
import { MysqlClient } from '../../support/engines/mysql-client.ts'
import { until } from '../../support/harness/waiting.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

const RPO_SECONDS = 3600

const STATUS: GlobalStatus = {
  clusters: [
    { region: 'local-1', isPrimary: true, lsn: 9000, lagMs: null, calculatedAt: null },
    { region: 'local-2', isPrimary: false, lsn: 8000, lagMs: 70, calculatedAt: '2026-01-31T12:00:00.000Z' },
  ],
  instances: [
    { name: 'east-1', region: 'local-1', role: 'writer', run: 1, position: '1/2C', lagMs: null },
    { name: 'west-1', region: 'local-2', role: 'reader', run: 1, position: 'no position', lagMs: 90 },
  ],
}

type Rows = readonly Readonly<Record<string, unknown>>[]

async function queryMysql({ settings, address }: InstanceProcess, statement: string): Promise<Rows> {
  const { master, authorityCertificate: ca, volume } = settings
  const login = { ...address, user: master.name, password: master.password, ca, serverName: replicationName(volume) }
  const client = await MysqlClient.connect({ ...login, connectMsMax: 60_000, answerMsMax: 200_000 })
  try {
    return await client.query(statement)
  } finally {
    client.drop()
  }
}

const ENGINES = [
  {
    name: 'postgres',
    table: 't',
    query: (instance: InstanceProcess, statement: string): Promise<Rows> => instance.query(statement),
    waiting: "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'",
  },
  {
    name: 'mysql',
    table: 'shop.t',
    query: queryMysql,
    waiting: "SELECT 1 FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'",
  },
]

for (const engine of ENGINES)
  describe(`a writer of ${engine.name} with rds.global_db_rpo`, () => {
    let fleet: ProcessFleet
    let writer: InstanceProcess
    let rows = 0
    const query = (statement: string): Promise<Rows> => engine.query(writer, statement)
    const insert = (): Promise<Rows> => query(`INSERT INTO ${engine.table} VALUES (${++rows})`)
    const untilHeld = (isHeld: boolean) => writer.until(`held: ${isHeld}`, (report) => report.holdsCommits === isHeld)
    const tellLag = (lagMs: number): void =>
      writer.ask({ do: 'topology', members: [], global: { status: STATUS, replicatedMs: Date.now() - lagMs } })

    /** Begins a commit, and returns when the engine shows that it waits. */
    async function waitingInsert(): Promise<{ readonly outcome: Promise<'acknowledged' | 'failed'> }> {
      const outcome = insert().then(
        () => 'acknowledged' as const,
        () => 'failed' as const,
      )
      const isWaiting = async () => (await query(engine.waiting)).length > 0
      assert.equal(await Promise.race([outcome, until('the commit waits', isWaiting)]), true)
      return { outcome }
    }

    async function fallBehind(): Promise<void> {
      tellLag(2 * RPO_SECONDS * 1000)
      await untilHeld(true)
      // PostgreSQL reloads its configuration in the background.
      if (engine.name === 'postgres')
        await until(
          'the reload',
          async () => (await query('SHOW synchronous_standby_names'))[0]?.synchronous_standby_names !== '',
        )
    }

    before(async () => {
      fleet = await ProcessFleet.start('zones')
      const storage = openFleet(fleet.registry)
      const volume = volumeName(await storage.volumes.create())
      storage.close()
      const kind = engineNamed(engine.name)
      writer = new InstanceProcess({ fleet, volume, version: kind.versions.select().name }, 'east-1', newSecrets())
      const parameters = { [GLOBAL_RPO]: `${RPO_SECONDS}` }
      await writer.start({ engine: kind.name, database: 'shop', memoryMib: 256, parameters })
      writer.ask({ do: 'topology', members: [] })
      await writer.available()
    })
    after(async () => {
      await writer?.remove()
      await fleet?.stop()
    })

    it('commits outside of a global database', async () => {
      await query(`CREATE TABLE ${engine.table} (id int PRIMARY KEY)`)
      assert.deepEqual(writer.report?.notices, [])
    })

    it('shows the status', { skip: engine.name !== 'postgres' && 'only PostgreSQL has it' }, async () => {
      const select = async (name: string) => (await query(`SELECT * FROM ${name}()`)).map(Object.values)
      assert.deepEqual(await select('aurora_global_db_status'), [])
      tellLag(0)
      await until('the status arrives', async () => (await select('aurora_global_db_status')).length > 0)
      assert.deepEqual(await select('aurora_global_db_status'), [
        ['local-1', '9000', -1, -1, new Date(0), null, null],
        ['local-2', '8000', 70, 70, new Date('2026-01-31T12:00:00Z'), null, null],
      ])
      const [first, second] = await select('aurora_global_db_instance_status')
      assert.deepEqual(first, ['east-1', 'MASTER_SESSION_ID', 'local-1', '4294967340', null, null, null, null, null])
      assert.deepEqual(second?.with(1, ''), ['west-1', '', 'local-2', null, null, null, null, null, 90])
      const [setting] = await query(`SELECT setting, unit FROM pg_settings WHERE name = '${GLOBAL_RPO}'`)
      assert.deepEqual(setting, { setting: `${RPO_SECONDS}`, unit: 's' })
    })

    it('answers queries while commits wait, and completes these when a secondary has caught up', async () => {
      await fallBehind()
      const { outcome } = await waitingInsert()
      assert.deepEqual(await query(`SELECT * FROM ${engine.table}`), [])
      tellLag(0)
      assert.equal(await outcome, 'acknowledged')
      await untilHeld(false)
      await writer.until('done with its events', ({ notices }) => notices.length === 2)
      assert.deepEqual(
        writer.report?.notices.map(({ kind }) => kind),
        ['commitsHeld', 'commitsReleased'],
      )
    })

    it('holds commits when the region falls silent, also after a crash of the engine', async () => {
      tellLag((RPO_SECONDS - 2) * 1000)
      const { enginePid } = await untilHeld(true)
      writer.ask({ do: 'crash', what: 'instance' })
      await writer.until('restarted', (report) => report.state === 'available' && report.enginePid !== enginePid)
      const { outcome } = await waitingInsert()
      assert.equal(await writer.stop(), 0)
      assert.equal(await outcome, 'failed', 'a stop acknowledges nothing')
    })

    it('starts with held commits, until the parameter is reset', async () => {
      await writer.start({})
      await writer.available()
      const { outcome } = await waitingInsert()
      const { certificate, key } = writer.settings
      writer.ask({ do: 'configure', certificate, key, parameters: {} })
      assert.equal(await outcome, 'acknowledged')
      await insert()
    })
  })
