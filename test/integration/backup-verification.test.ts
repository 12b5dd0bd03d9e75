/** Verifications with the real control plane, storage and backup code. The engines are fakes. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { intervalDays, setIntervalDays, verificationRecord } from '../../src/jobs/verification/verification-records.ts'
import { accountDatabase } from '../../src/records/accounts/account.ts'
import { eventsBetween } from '../../src/records/events/event-log.ts'
import { FakeRegion } from '../support/fakes/fake-region.ts'
import { until } from '../support/harness/waiting.ts'

const HOUR_MS = 3_600_000

describe('the verification of a backup', () => {
  let region: FakeRegion
  const verify = (name = 'demo', say = (_: string) => {}, client?: AbortSignal) =>
    region.control.verifier.verify(name, say, client)
  const resourceId = (): string => region.store.cluster('demo')?.resourceId ?? ''
  const record = () => verificationRecord(region.store.database, resourceId())
  const events = () => eventsBetween(accountDatabase(region.store.database, undefined), 0, Date.now())
  const isCleanedUp = () => until('the copy is deleted', () => region.store.clusters().length === 1)

  before(async () => {
    region = await FakeRegion.start({ hosts: 1, isStoreOnDisk: true })
    region.createCluster('demo')
    await region.settled()
  })
  after(() => region[Symbol.asyncDispose]())

  it('is refused for an unknown cluster, and before the first base backup', async () => {
    await assert.rejects(verify('other'), /there is no cluster other/)
    await assert.rejects(verify(), /waiting for a base backup/)
    assert.equal(record(), undefined)
    await region.backUp()
  })

  it('is scheduled neither in the first hours, nor while the schedule is off', async () => {
    const { verifier, database } = region.control
    const startsAfter = async (hours: number): Promise<boolean> => {
      await verifier.runSchedule(Date.now() + hours * HOUR_MS)
      await new Promise(setImmediate)
      return verifier.isVerifying(resourceId())
    }
    assert.equal(intervalDays(database), 7)
    assert.deepEqual([await startsAfter(0), await startsAfter(11)], [false, false])
    setIntervalDays(database, 0)
    assert.equal(await startsAfter(48), false)
    setIntervalDays(database, 7)
    assert.equal(await startsAfter(48), true)
    await until('it has ended', () => !verifier.isVerifying(resourceId()))
    assert.deepEqual([record()?.problem, record()?.passed?.tables], [null, 1])
    assert.equal(await startsAfter(72), false)
    await isCleanedUp()
  })

  it('uses a cluster that is neither shown nor backed up, and has no result when its command ends', async () => {
    const [earlier, client] = [record(), new AbortController()]
    using _ = region.hold()
    const interrupted = assert.rejects(verify('demo', undefined, client.signal), /the command has ended/)
    await until('the copy has an instance', () => region.store.instances().length === 2)
    await region.control.archives.follow(Date.now())
    const { control } = region
    assert.deepEqual(
      [control.clusters().length, control.instances().length, control.archives.records().length],
      [1, 1, 1],
    )
    client.abort()
    await interrupted
    assert.deepEqual(record(), earlier)
    assert.deepEqual(
      events().filter(({ source }) => !/demo/.test(source)),
      [],
    )
  })

  it('fails with the findings of the engine, and keeps the last pass', async () => {
    region.hostOf('demo-1').corruption = ['index a\u001b: broken']
    await assert.rejects(verify(), /the engine has found corruption: index a\?: broken/)
    region.hostOf('demo-1').corruption = []
    assert.match(record()?.problem ?? '', /index a/)
    assert.notEqual(record()?.passed, null)
    assert.equal(events().at(-1)?.id, 'BOREALIS-EVENT-0543')
    await isCleanedUp()
  })

  it('fails without free space, before it restores anything', async () => {
    const { storage } = region
    region.storage = { ...storage, space: { level: 'ample', freeBytes: 1, nodes: [] } }
    await assert.rejects(verify('demo', assert.fail), /needs up to .* are free/)
    region.storage = { ...storage, space: { level: 'low', freeBytes: 2 ** 40, nodes: [] } }
    await assert.rejects(verify('demo', assert.fail), /low on free space/)
    region.storage = storage
  })
})
