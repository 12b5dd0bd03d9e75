/** The entries of docs/reference/lifetimes.md that have no test with an injected clock beside their code. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { after, before, beforeEach, describe, it, mock } from 'node:test'
import { runScheduledMaintenance } from '../../src/control/scheduled-maintenance.ts'
import { createHostAuthority } from '../../src/host/peers/host-certificates.ts'
import { INVITATION_MS } from '../../src/host/peers/invitation.ts'
import { isExpired } from '../../src/jobs/notifications/queue-worker.ts'
import { ownerOf } from '../../src/records/accounts/owner.ts'
import type { AccountDatabase } from '../../src/records/database/account-database.ts'
import { addInvitation, createMachineTables, isInvited } from '../../src/records/machines/machine-records.ts'
import { apiCertificate } from '../../src/region/api/api-certificate.ts'
import { loginCertificate } from '../../src/region/logins/login-certificate.ts'
import { LinkIdentity } from '../../src/region/pairing/link-identity.ts'
import { addHistory, alarmHistory } from '../../src/services/alarms/alarm-records.ts'
import { addActivity, scalingActivities } from '../../src/services/auto-scaling/scaling-records.ts'
import { ensureSigningKey, signingCertificate } from '../../src/services/notifications/signing-key.ts'
import { putSecret, secretRecord } from '../../src/services/secrets/secret-records.ts'
import { SecretService } from '../../src/services/secrets/secret-service.ts'
import { NO_USAGE } from '../../src/services/usage/daily-usage.ts'
import { storedUsage, storeUsage } from '../../src/services/usage/usage-records.ts'
import { NAMES } from '../support/fakes/cluster-records.ts'
import { FakeRegion } from '../support/fakes/fake-region.ts'

const DAY_MS = 86_400_000

describe('lifetimes', () => {
  let region: FakeRegion
  let database: AccountDatabase
  const startMs = Date.now()
  let nowMs = startMs
  const setDay = (day: number): number => {
    nowMs = startMs + day * DAY_MS
    return nowMs
  }
  const lastDayOf = (pem: string): number => Math.round((+new X509Certificate(pem).validToDate - startMs) / DAY_MS)
  before(async () => {
    region = await FakeRegion.start({ writesData: false, hasBackupStore: false })
    database = ownerOf(region.control, region.store.database, {}).database
    mock.method(Date, 'now', () => nowMs)
  })
  beforeEach(() => void setDay(0))
  after(() => {
    mock.restoreAll()
    return region[Symbol.asyncDispose]()
  })

  it('a stopped cluster starts after 7 days', async () => {
    const { control } = region
    region.createCluster('demo')
    await region.settled()
    control.stopCluster('demo')
    await region.settled()
    await runScheduledMaintenance(control, new Date(setDay(7)))
    assert.equal(control.cluster('demo')?.status, 'stopped')
    await runScheduledMaintenance(control, new Date(setDay(7.01)))
    await region.settled()
    assert.equal(control.cluster('demo')?.status, 'available')
  })

  it("the API's certificate is replaced 60 days before it expires", (test) => {
    const issued = test.mock.method(region.authority, 'issue')
    const contextAt = apiCertificate(region.authority, () => [])
    const monotonicMs = performance.now()
    test.mock.method(performance, 'now', () => monotonicMs + nowMs - startMs)
    const lastDays = [0, 759, 761].map((day) => {
      setDay(day)
      contextAt()
      return lastDayOf(issued.mock.calls.at(-1)?.result?.certificate ?? '')
    })
    assert.deepEqual(lastDays, [820, 820, 761 + 820])
  })

  it("the login server's certificate is renewed daily", () => {
    const current = loginCertificate(region.authority)
    const lastDays = [0, 0.9, 2, 1000].map((day) => setDay(day) && lastDayOf(current().certificate))
    assert.deepEqual(lastDays, [820, 820, 822, 1820])
  })

  it('the certificate for paired regions is renewed under a CA of 100 years', () => {
    const { authority, store } = region
    const identity = new LinkIdentity({ database: store.database, names: NAMES, authority, machines: undefined })
    const listen = { address: '127.0.0.1', port: 1 }
    const settings = { authority: identity.newAuthority(), listen, advertised: null, invitations: {} }
    const lastDays = [0, 1, 20_000].map((day) => lastDayOf(identity.credentials(settings, setDay(day)).certificate))
    assert.deepEqual([lastDayOf(settings.authority.certificate), ...lastDays], [36_500, 30, 31, 20_030])
  })

  it('the CA of hosts lasts 100 years', () => {
    assert.equal(lastDayOf(createHostAuthority().certificate), 36_500)
  })

  it('the certificate that signs notifications lasts 20 years', async () => {
    await ensureSigningKey(region.store.database, nowMs)
    assert.equal(lastDayOf(signingCertificate(region.store.database) ?? ''), 7300)
  })

  it('an invitation ends after 15 minutes', () => {
    const { database: connection } = region.store
    createMachineTables(connection)
    addInvitation(connection, 'hash', nowMs + INVITATION_MS, nowMs)
    const minutes = [14, 15].map((minute) => isInvited(connection, 'hash', nowMs + minute * 60_000))
    assert.deepEqual(minutes, [true, false])
  })

  it('a deleted secret is destroyed after its recovery window', () => {
    const { control, store } = region
    const secrets = new SecretService({ scope: control, store }, control.security.dataKeys)
    const spec = { arn: secrets.newArn('old'), name: 'old', description: '', kmsKey: null }
    putSecret(database, { ...secrets.create(spec), deletionMs: startMs + 7 * DAY_MS })
    const exists = [6.99, 7].map((day) => {
      setDay(day)
      secrets.runSchedule()
      return secretRecord(database, 'old') !== undefined
    })
    assert.deepEqual(exists, [true, false])
  })

  it('the history of alarms shows 30 days', () => {
    addHistory(database, { alarm: 'cpu', atMs: nowMs, type: 'Action', summary: '' }, {})
    const query = { alarm: 'cpu', type: undefined, fromMs: 0, toMs: nowMs, isOldestFirst: true, after: undefined }
    const counts = [30, 30.01].map((day) => alarmHistory(database, { ...query, limit: 9 }, setDay(day)).length)
    assert.deepEqual(counts, [1, 0])
  })

  it('scaling activities are deleted after 42 days', () => {
    const counts = [0, 42, 43].map((day) => {
      addActivity(database, { cluster: 'c', description: '', cause: '', startedMs: setDay(day), status: 'Successful' })
      return scalingActivities(
        database,
        { cluster: 'c', before: undefined, includesNotScaled: true, limit: 9 },
        startMs,
      ).length
    })
    assert.deepEqual(counts, [1, 2, 2])
  })

  it('daily usage is deleted after 127 days', () => {
    for (let day = 0; day < 400; day++)
      storeUsage(database, 'c', { ...NO_USAGE, day, fromMs: 0, toMs: 0, volumeBytes: 0, retentionDays: 1 })
    assert.equal(storedUsage(database, 'c').length, 127)
  })

  it('a notification that keeps failing is discarded after a day', () => {
    assert.deepEqual([isExpired(99, DAY_MS), isExpired(1, 9 * DAY_MS), isExpired(16, DAY_MS + 1)], [false, false, true])
  })
})
