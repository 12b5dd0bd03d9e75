// e2e: if-time
/** Parallel query in a region: on readers, through pools, in clones and after a failover. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { until } from '../../support/harness/waiting.ts'
import { connectTo, succeeds } from '../../support/parallel-query/parallel-region.ts'
import type { ProxySubject } from '../../support/parallel-query/proxy-subject.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const WAIT_MS_MAX = 120_000
const TOTAL = 'SELECT /*+ PQ */ SUM(amount) FROM shop.sales WHERE id > ?'

describe('parallel query in a region', { skip: (await mysqlProblem()) ?? false }, () => {
  let home: RegionHome
  let total = 0

  before(async () => {
    home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--copies', '1'])
    await home.up()
    await succeeds(home, 'failure-detection', 'shared')
    await succeeds(home, 'cluster', 'create', 'shop', '--engine', 'mysql', '--readers', '1', '--parallel-query')
    using writer = await connectTo(home, 'shop')
    await writer.exec('CREATE DATABASE shop', 'CREATE TABLE shop.sales (id int AUTO_INCREMENT PRIMARY KEY, amount int)')
  })
  after(() => home[Symbol.asyncDispose]())

  const readerStatus = async () => (await home.status()).instances.find(({ role }) => role === 'reader')!
  const sum = async ({ session }: ProxySubject) => Number((await session.execute(TOTAL, [0]))[0])

  /** Each write must be in the next result, which mostly comes from the copy. @param applied waits for a reader */
  async function check(writer: ProxySubject, reader = writer, applied = async () => {}): Promise<void> {
    await applied()
    await reader.load(['shop.sales'])
    const { executed } = await reader.counting(async () => {
      for (let i = 0; i < 5; i++) {
        await writer.exec('INSERT INTO shop.sales (amount) VALUES (1)')
        total++
        await applied()
        assert.equal(await sum(reader), total)
      }
    })
    assert.ok(executed > 0)
  }

  async function checkBoth(): Promise<void> {
    using writer = await connectTo(home, 'shop')
    using reader = await connectTo(home, 'shop', await readerStatus())
    await check(writer)
    await check(writer, reader, async () =>
      reader.exec(`DO WAIT_FOR_EXECUTED_GTID_SET('${await writer.rows('SELECT @@gtid_executed')}')`),
    )
  }

  it('runs on the writer and on a reader', checkBoth)

  it('runs after a failover', async () => {
    await succeeds(home, 'failover', 'shop')
    await until(
      'both instances are available',
      async () => (await home.status()).instances.every(({ state, proxy }) => state === 'available' && proxy),
      WAIT_MS_MAX,
    )
    await checkBoth()
  })

  it('runs through a DB proxy', async () => {
    await succeeds(home, 'proxy', 'create', 'shop')
    const { hostname, port } = new URL(await succeeds(home, 'proxy', 'url', 'shop'))
    using client = await connectTo(home, 'shop', { host: hostname, port: Number(port) })
    await check(client)
    await client.exec('SET aurora_pq_force = ON')
    assert.match(await client.note('SELECT COUNT(*) FROM shop.sales'), /Using parallel query/)
  })

  it('sees forwarded writes', async () => {
    await succeeds(home, 'cluster', 'modify', 'shop', '--write-forwarding')
    const { address } = (await home.status()).endpoints.find(({ name, type }) => name === 'shop' && type === 'reader')!
    using client = await connectTo(home, 'shop', { host: address!, port: (await readerStatus()).port })
    await client.exec("SET aurora_replica_read_consistency = 'session'")
    await check(client)
  })

  it('is turned on and off for a clone alone', async () => {
    await succeeds(home, 'cluster', 'branch', 'shop', 'trial')
    await succeeds(home, 'cluster', 'modify', 'trial', '--parallel-query')
    using clone = await connectTo(home, 'trial')
    await check(clone)
    await succeeds(home, 'cluster', 'modify', 'trial', '--no-parallel-query')
    const proxied = (await home.status()).instances.filter(({ proxy }) => proxy).map(({ cluster }) => cluster)
    assert.deepEqual(proxied, ['shop', 'shop'])
  })

  it('is refused for PostgreSQL and for several writers', async () => {
    const create = async (...options: string[]) =>
      (await home.borealis('cluster', 'create', 'other', '--parallel-query', ...options)).output
    assert.match(await create(), /PostgreSQL has its own parallel query/)
    assert.match(await create('--engine', 'mysql', '--writers', '2'), /cannot have parallel query/)
    assert.ok((await home.status()).clusters.every(({ name }) => name !== 'other'))
  })
})
