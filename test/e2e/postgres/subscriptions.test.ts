// e2e: always
/**
 * Copies of a subscriber leave its replication slots alone.
 * BOREALIS_POSTGRES_VERSIONS=14,18 also tests other versions than 17.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { truncateSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { promisify } from 'node:util'
import type pg from 'pg'
import { mayHaveSubscriptions } from '../../../src/engine/postgres/files/subscription-catalog.ts'
import { detachSubscriptions } from '../../../src/engine/postgres/process/detach-subscriptions.ts'
import { withSession } from '../../../src/engine/postgres/sql/session.ts'
import { installed, MASTER, PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHome } from '../../support/region/region-home.ts'
import { withSharedRegion } from '../../support/region/shared-region.ts'

const PATIENCE_MS = 120_000
const SUBSCRIPTIONS = 'SELECT subname, subenabled, subslotname FROM pg_subscription ORDER BY subname'
const SLOTS = 'SELECT slot_name, confirmed_flush_lsn FROM pg_replication_slots ORDER BY slot_name'
const COUNT = 'SELECT count(*)::int FROM public.orders'

const versions = ['17', ...(process.env.BOREALIS_POSTGRES_VERSIONS ?? '').split(',').filter((each) => each !== '')]

const onSocket = ({ place, configuration }: PostgresInstance, statement: string, database = 'postgres') =>
  withSession({ folder: place.folders.run, port: configuration.port, database }, PATIENCE_MS, (query) =>
    query(statement),
  )

/** Publishes the table `orders`, which has one row. */
async function startPublisher(version: string): Promise<{ publisher: PostgresInstance; connection: string }> {
  const publisher = await PostgresInstance.empty('publisher', await installed(version))
  await publisher.create()
  await publisher.engine.start({ ...publisher.configuration, parameters: { wal_level: 'logical' } })
  await publisher.ensureUsers()
  await onSocket(publisher, `ALTER ROLE ${MASTER} REPLICATION`)
  await publisher.query(`CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders DEFAULT VALUES;
    CREATE PUBLICATION orders FOR TABLE orders`)
  const { address, port } = publisher.configuration
  const connection = `host=${address} port=${port} dbname=postgres user=${MASTER} password=${publisher.masterPassword}`
  return { publisher, connection }
}

for (const version of versions)
  describe(`a copy of a subscriber with PostgreSQL ${version}`, () => {
    let publisher: PostgresInstance
    let original: PostgresInstance
    let copy: PostgresInstance
    let connection: string

    const detach = (id: string) => {
      const { dataDirectory: data, folders, account } = copy.place
      const paths = { ...folders, data, temporary: folders.run, instance: copy.folder }
      const migrations = () => import('../../../src/engine/postgres/migration/follow/inherited-channels.ts')
      const origin = { is: 'copy', id } as const
      return detachSubscriptions(copy.engine, copy.configuration, { origin, paths, account }, migrations)
    }

    before(async () => {
      ;({ publisher, connection } = await startPublisher(version))
      original = await PostgresInstance.running('original', publisher.place.binaries)
      const subscribe = async (database: string, name: string, setUp = '') => {
        await onSocket(original, `CREATE TABLE public.orders (id int PRIMARY KEY); ${setUp}`, database)
        await onSocket(original, `CREATE SUBSCRIPTION ${name} CONNECTION '${connection}' PUBLICATION orders`, database)
      }
      await subscribe('postgres', 'ready')
      const states = 'SELECT srsubstate AS state FROM pg_subscription_rel'
      await until('the table is ready', async () => (await onSocket(original, states))[0]?.state === 'r', PATIENCE_MS)
      await onSocket(original, 'CREATE DATABASE shop')
      await subscribe(
        'shop',
        'syncing',
        `CREATE FUNCTION public.hold() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3600); END';
        CREATE TRIGGER hold BEFORE INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION public.hold();
        ALTER TABLE public.orders ENABLE ALWAYS TRIGGER hold`,
      )
      const sleeping = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
      await until('the table is being copied', async () => (await onSocket(original, sleeping)).length > 0, PATIENCE_MS)
      // The copy has to recover, and finds the slots free.
      await original.engine.stop('immediate', PATIENCE_MS)
      copy = await PostgresInstance.empty('copy', publisher.place.binaries)
      await promisify(execFile)('cp', ['-a', original.place.dataDirectory, copy.place.dataDirectory])
      const active = 'SELECT FROM pg_replication_slots WHERE active'
      await until('the slots are free', async () => (await publisher.query(active)).length === 0, PATIENCE_MS)
      await publisher.query('INSERT INTO orders DEFAULT VALUES')
    })
    after(() => Promise.all([copy, original, publisher].map((each) => each?.remove())))

    it('neither reads nor drops the slots of the original, in any database, including those of table syncs', async () => {
      const slots = await publisher.query(SLOTS)
      assert.match(slots.map(({ slot_name }) => slot_name).join(), /^pg_\d+_sync_\w+,ready,syncing$/)
      assert.deepEqual((await detach('first'))?.stopped, [
        'subscription ready in database postgres (slot ready)',
        'subscription syncing in database shop (slot syncing)',
      ])
      await copy.engine.start(copy.configuration)
      assert.deepEqual(await onSocket(copy, SUBSCRIPTIONS), [
        { subname: 'ready', subenabled: false, subslotname: null },
        { subname: 'syncing', subenabled: false, subslotname: null },
      ])
      assert.deepEqual(await onSocket(copy, COUNT), [{ count: 1 }])
      await onSocket(copy, 'DROP SUBSCRIPTION ready')
      await onSocket(copy, 'DROP SUBSCRIPTION syncing', 'shop')
      assert.deepEqual(await publisher.query(SLOTS), slots)
      await original.engine.start(original.configuration)
      await until(
        'the original has all rows',
        async () => (await onSocket(original, COUNT))[0]?.count === 2,
        PATIENCE_MS,
      )
    })

    it('keeps its own subscriptions when the order is repeated, but not in a copy of the copy', async () => {
      await onSocket(
        copy,
        `CREATE SUBSCRIPTION own CONNECTION '${connection}' PUBLICATION orders WITH (copy_data = false)`,
      )
      await copy.engine.kill()
      assert.equal((await detach('first'))?.stopped.length, 2)
      await copy.engine.start(copy.configuration)
      assert.deepEqual(await onSocket(copy, SUBSCRIPTIONS), [{ subname: 'own', subenabled: true, subslotname: 'own' }])
      await copy.engine.kill()
      assert.deepEqual((await detach('second'))?.stopped, ['subscription own in database postgres (slot own)'])
    })

    it('is recognised without a start, also if only the WAL has the subscription, or the catalog has moved', async () => {
      const other = await PostgresInstance.running('other', publisher.place.binaries)
      const { dataDirectory } = other.place
      try {
        await onSocket(other, 'CREATE TABLE public.t AS SELECT generate_series(1, 100000)')
        assert.equal(await mayHaveSubscriptions(dataDirectory), false)
        await onSocket(other, 'VACUUM FULL pg_subscription')
        await onSocket(other, 'CHECKPOINT')
        assert.equal(await mayHaveSubscriptions(dataDirectory), false)
        await onSocket(other, 'UPDATE public.t SET generate_series = 0')
        await onSocket(other, 'SELECT pg_switch_wal()')
        await onSocket(other, `CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false)`)
        const [{ path } = {}] = await onSocket(other, `SELECT pg_relation_filepath('pg_subscription') AS path`)
        await other.engine.kill()
        assert.equal(await mayHaveSubscriptions(dataDirectory), true)
        truncateSync(join(dataDirectory, `${path}`))
        assert.equal(await mayHaveSubscriptions(dataDirectory), true)
      } finally {
        await other.remove()
      }
    })

    it('is detached by the next writer if the first one crashes', async () => {
      await copy.engine.start(copy.configuration)
      await onSocket(copy, 'ALTER SUBSCRIPTION own SET (slot_name = own)')
      await copy.engine.kill()
      const interrupted = assert.rejects(detach('third'))
      await until('it starts', () => copy.engine.state.name === 'starting')
      await copy.engine.kill()
      await interrupted
      await detach('third')
      await copy.engine.start(copy.configuration)
      assert.deepEqual(await onSocket(copy, SUBSCRIPTIONS), [{ subname: 'own', subenabled: false, subslotname: null }])
    })
  })

describe('a cluster with a subscription', () => {
  let home: RegionHome
  let publisher: PostgresInstance
  /** An LSN at which the cluster has the subscription and the first row. */
  let subscribed: string
  const WARNING = /Replication into the DB cluster was stopped.*subscription feed in database postgres \(slot feed\)/
  const [ATTACHED, DETACHED] = [
    [{ subname: 'feed', subenabled: true, subslotname: 'feed' }],
    [{ subname: 'feed', subenabled: false, subslotname: null }],
  ]

  async function rows(cluster: string, statement: string): Promise<pg.QueryResultRow[]> {
    const client = await home.connect(cluster)
    return (await client.query(statement).finally(() => client.end())).rows
  }
  const untilCount = (count: number) =>
    until(`it has ${count} rows`, async () => (await rows('orders', COUNT))[0]?.count === count, PATIENCE_MS)

  withSharedRegion(async (shared) => {
    home = shared
    const started = await startPublisher('17')
    publisher = started.publisher
    await home.succeeds('cluster', 'create', 'orders', '--readers', '0')
    await rows('orders', 'CREATE TABLE orders (id int PRIMARY KEY)')
    await rows('orders', `CREATE SUBSCRIPTION feed CONNECTION '${started.connection}' PUBLICATION orders`)
    await untilCount(1)
  })
  after(() => publisher?.remove())

  it('gets the rows that arrive while it is stopped and a clone runs', async () => {
    await home.succeeds('cluster', 'stop', 'orders')
    await publisher.query('INSERT INTO orders DEFAULT VALUES')
    assert.match(await home.succeeds('cluster', 'branch', 'orders', 'clone'), WARNING)
    subscribed = `${(await home.status()).clusters.find(({ name }) => name === 'clone')?.branchOf?.lsn}`
    assert.deepEqual(await rows('clone', SUBSCRIPTIONS), DETACHED)
    assert.notEqual(
      (await rows('clone', 'SHOW max_logical_replication_workers'))[0]?.max_logical_replication_workers,
      '0',
    )
    const source = { SourceType: 'db-cluster', SourceIdentifier: 'clone' } as const
    const { Events = [] } = await home.api((rds) => rds.describeEvents(source))
    assert.equal(Events.filter(({ Message = '' }) => WARNING.test(Message)).length, 1)
    await home.succeeds('cluster', 'start', 'orders')
    await untilCount(2)
    assert.deepEqual(await rows('orders', SUBSCRIPTIONS), ATTACHED)
  })

  it('keeps its slot when the clone is reset', async () => {
    assert.match(await home.succeeds('cluster', 'reset', 'clone'), WARNING)
    assert.deepEqual(await rows('clone', SUBSCRIPTIONS), DETACHED)
  })

  it('stops replicating after a backtrack, instead of skipping what it had confirmed', async () => {
    assert.match(await home.succeeds('backtrack', 'orders', subscribed), WARNING)
    assert.deepEqual(await rows('orders', SUBSCRIPTIONS), DETACHED)
  })
})
