/** The life of a recommendation, for a reader that is too small, on the real control plane. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { signingOf } from '../../../../test/support/api/account-fixture.ts'
import { suiteApi } from '../../../../test/support/api/api-server.ts'
import { until } from '../../../../test/support/harness/waiting.ts'

const GIB = 2 ** 30

describe('a recommendation', () => {
  const api = suiteApi({ writesData: false })
  const clientOf = (member?: string) => new RDS({ ...signingOf(api, member), maxAttempts: 1 })
  let rds: RDS

  async function setClass(name: string, instanceClass: string): Promise<void> {
    api.plane.modifyInstance(name, { instanceClass }, true)
    await api.fake.settled()
  }

  /** Runs the hourly analysis of a cluster with this much data. */
  async function analyze(bytesUsed: number) {
    const writer = api.fake.instance(api.plane.store.cluster('shop')?.writer ?? '')
    assert(writer !== undefined)
    writer.report = { ...writer.report, bytesUsed }
    await until('the size is reported', () => api.plane.cluster('shop')?.volume.bytesUsed === bytesUsed)
    await api.plane.advisor.analyzeAll(Date.now() + 7_200_000)
    return (await rds.describeDBRecommendations({})).DBRecommendations ?? []
  }

  before(async () => {
    rds = clientOf()
    api.fake.createCluster('shop')
    await api.fake.settled()
    await setClass('shop-1', 'db.r6g.large')
    api.fake.createInstance('shop', 'shop-2')
    await api.fake.settled()
  })

  it('needs evidence, stays dismissed, belongs to one account, and is resolved when its cause is gone', async () => {
    assert.deepEqual(await analyze(GIB / 2), [])
    const [found] = await analyze(10 * GIB)
    assert.partialDeepStrictEqual(found, { TypeId: 'small_reader', Status: 'active', Severity: 'medium' })
    assert.match(
      `${found?.ResourceArn} ${found?.Reason}`,
      /:db:shop-2 The data takes 10.0 GiB. The writer has 16.0 GiB/,
    )
    const RecommendationId = found?.RecommendationId

    const member = clientOf(api.plane.accounts.create('member', Date.now()).id)
    assert.deepEqual((await member.describeDBRecommendations({})).DBRecommendations, [])
    await assert.rejects(member.modifyDBRecommendation({ RecommendationId, Status: 'dismissed' }), /does not exist/)
    await assert.rejects(rds.modifyDBRecommendation({ RecommendationId, Status: 'resolved' }), /active or dismissed/)

    await rds.modifyDBRecommendation({ RecommendationId, Status: 'dismissed' })
    assert.partialDeepStrictEqual(await analyze(11 * GIB), [{ RecommendationId, Status: 'dismissed' }])
    const active = await rds.describeDBRecommendations({ Filters: [{ Name: 'status', Values: ['active'] }] })
    assert.deepEqual(active.DBRecommendations, [])

    await setClass('shop-2', 'db.r6g.large')
    assert.partialDeepStrictEqual(await analyze(11 * GIB), [{ RecommendationId, Status: 'resolved' }])
    await setClass('shop-2', 'db.t4g.medium')
    assert.partialDeepStrictEqual(await analyze(11 * GIB), [{ RecommendationId, Status: 'active' }])
  })
})
