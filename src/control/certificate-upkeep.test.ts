import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { describe, it, type TestContext } from 'node:test'
import { FakeRegion } from '../../test/support/fakes/fake-region.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { ownerOf } from '../records/accounts/owner.ts'
import { eventsBetween } from '../records/events/event-log.ts'
import { CertificateUpkeep } from './certificate-upkeep.ts'

const DAY_MS = 86_400_000

async function start(test: TestContext) {
  const region = await FakeRegion.start({ writesData: false, hasBackupStore: false })
  test.after(() => region[Symbol.asyncDispose]())
  region.createCluster('demo', 2)
  await region.settled()
  const { control, authority, startRequests } = region
  const upkeep = new CertificateUpkeep({ control, authority, startRequests })
  const startMs = Date.now()
  let nowMs = startMs
  test.mock.method(Date, 'now', () => nowMs)
  const runOnDay = (day: number): Promise<void> => {
    nowMs = startMs + day * DAY_MS
    return upkeep.run()
  }
  return { region, upkeep, startMs, runOnDay }
}

describe('the certificates of instances', () => {
  it('are renewed every 30 days without a restart, and after the clock was set back', async (test) => {
    const { region, upkeep, startMs, runOnDay } = await start(test)
    const instances = ['demo-1', 'demo-2'].map((name) => region.instance(name) ?? assert.fail())
    const renewals = test.mock.method(region.control, 'reconfigureInstances')
    const lastDays = () =>
      instances.map(({ certificate }) => Math.round((+new X509Certificate(certificate).validToDate - startMs) / DAY_MS))
    await runOnDay(29)
    assert.equal(renewals.mock.callCount(), 0)
    for (const day of [30, 800, 1600, 1599]) {
      await runOnDay(day)
      await until(`the certificates of day ${day}`, () => lastDays().every((last) => last === day + 820))
      await runOnDay(day)
    }
    assert.equal(renewals.mock.callCount(), 4)
    assert.equal(region.instance('demo-1'), instances[0])
    assert.deepEqual(
      upkeep.expiries().map(({ kind, name, untilMs }) => [kind, name, Math.round((untilMs - startMs) / DAY_MS)]),
      [
        ['ca', 'rds-ca-ecc256-g1', 3650],
        ['instance', 'demo-1', 2419],
        ['instance', 'demo-2', 2419],
      ],
    )
  })

  it('are renewed if their age is unknown, as after a restart of the region', async (test) => {
    const { control, authority } = (await start(test)).region
    const renewals = test.mock.method(control, 'reconfigureInstances')
    await new CertificateUpkeep({ control, authority, startRequests: { certificateUntilMs: () => null } }).run()
    assert.equal(renewals.mock.callCount(), 1)
  })
})

describe('a CA', () => {
  it('has a warning and a weekly event in its last year, until it is rotated', async (test) => {
    const { region, upkeep, runOnDay } = await start(test)
    const { control, store } = region
    const events = () =>
      eventsBetween(ownerOf(control, store.database, {}).database, 0, Date.now()).filter(
        ({ id }) => id === 'BOREALIS-EVENT-0590',
      )
    const counts = async (day: number) => {
      await runOnDay(day)
      return [upkeep.warnings(Date.now()).length, events().length]
    }
    assert.deepEqual(await counts(3284), [0, 0])
    assert.deepEqual(await counts(3286), [1, 1])
    assert.match(`${upkeep.warnings(Date.now())}`, /^the CA rds-ca-ecc256-g1 expires on \d{4}-\d\d-\d\d, /)
    assert.deepEqual(await counts(3292), [1, 1])
    assert.deepEqual(await counts(3293), [1, 2])
    await runOnDay(3651)
    assert.match(events().at(-1)?.message ?? '', /rds-ca-ecc256-g1 has expired on/)

    const { id } = region.authority.add()
    assert.equal(upkeep.warnings(Date.now()).length, 1)
    control.useAuthority(id)
    assert.deepEqual(upkeep.warnings(Date.now()), [])
  })
})
