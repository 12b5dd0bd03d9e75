/** The meter on the real control plane, with its own clock. */
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { addUsage, NO_USAGE } from './daily-usage.ts'
import { UsageMeter } from './usage-meter.ts'
import { meteredClusters } from './usage-records.ts'

const DAY_MS = 86_400_000

async function start(context: TestContext) {
  const region = await FakeRegion.start({ writesData: false })
  context.after(() => region[Symbol.asyncDispose]())
  region.createCluster('shop', 2)
  await region.settled()
  const account = region.control.accounts.of(undefined)
  const id = account.plane.cluster('shop')?.resourceId ?? ''
  // Two minutes before a midnight.
  const clock = { nowMs: (Math.ceil(Date.now() / DAY_MS) + 1) * DAY_MS - 120_000 }
  const run = async (meter: UsageMeter, seconds: number, each = () => {}): Promise<void> => {
    await meter.sample(clock.nowMs)
    for (let passed = 0; passed < seconds; passed += 10) {
      clock.nowMs += 10_000
      each()
      await meter.sample(clock.nowMs)
    }
  }
  const totalOf = (meter: UsageMeter) => meter.daysOf(id).reduce(addUsage, NO_USAGE)
  return { region, account, id, clock, run, totalOf }
}

describe('the meter of usage', () => {
  it('continues after a restart, and leaves out the time in which it did not run', async (context) => {
    const { account, id, clock, run, totalOf } = await start(context)
    const first = new UsageMeter(account)
    await run(first, 200)
    first.close()
    clock.nowMs += 3_600_000
    const second = new UsageMeter(account)
    await run(second, 100)
    clock.nowMs += 3_600_000
    await run(second, 100)
    assert.deepEqual(
      second.daysOf(id).map(({ measuredMs }) => measuredMs),
      [110_000, 290_000],
    )
    assert.deepEqual(Object.values(totalOf(second).instanceMs), [800_000])
  })

  it('counts the storage of a stopped cluster, but not its instances', async (context) => {
    const { region, account, run, totalOf } = await start(context)
    const writer = region.instance('shop-1')
    assert(writer !== undefined)
    writer.report = { ...writer.report, bytesUsed: 1000 }
    await until('the size is reported', () => account.plane.cluster('shop')?.volume.bytesUsed === 1000)
    const meter = new UsageMeter(account)
    await run(meter, 10)
    region.control.stopCluster('shop')
    await region.settled()
    await run(meter, 600)
    assert.deepEqual([totalOf(meter).volumeByteMs, ...Object.values(totalOf(meter).instanceMs)], [610_000_000, 20_000])
  })

  it('adds up the capacity of serverless instances from the start, and their minimum while it is unknown', async (context) => {
    const { region, account, run, totalOf } = await start(context)
    region.control.modifyCluster('shop', { serverless: { minAcu: 0.5, maxAcu: 8 } }, true)
    region.control.modifyInstance('shop-2', { instanceClass: 'db.serverless' }, true)
    await region.settled()
    const meter = new UsageMeter(account)
    await run(meter, 30)
    const reader = region.instance('shop-2')!
    reader.report = {
      ...reader.report,
      capacity: { acu: 6, problem: null, target: { minAcu: 0.5, maxAcu: 8, writerAcu: 0 } },
    }
    await until('the capacity is reported', () => account.plane.instancesOf('shop')[1]?.capacity?.acu === 6)
    await run(meter, 100)
    assert.equal(totalOf(meter).acuMs, 0.5 * 30_000 + 6 * 100_000)
  })

  it('leaves the creation of a cluster out of the time from which a month is projected', async (context) => {
    const { region, account, run } = await start(context)
    const meter = new UsageMeter(account)
    {
      using _ = region.hold()
      region.createCluster('new', 1)
      await run(meter, 120)
    }
    await region.settled()
    await run(meter, 300)
    const total = meter.daysOf(account.plane.cluster('new')!.resourceId).reduce(addUsage, NO_USAGE)
    assert.deepEqual([total.measuredMs, ...Object.values(total.instanceMs)], [300_000, 300_000])
  })

  it('forgets a deleted cluster', async (context) => {
    const { region, account, run } = await start(context)
    const meter = new UsageMeter(account)
    await run(meter, 300)
    assert.equal(meteredClusters(account.plane.database).length, 1)
    for (const name of ['shop-2', 'shop-1']) region.control.deleteInstance(name)
    region.control.deleteCluster('shop')
    await until('the cluster is gone', () => region.control.cluster('shop') === undefined)
    await run(meter, 300)
    assert.deepEqual(meteredClusters(account.plane.database), [])
  })
})
