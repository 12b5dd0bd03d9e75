/** The control plane with its loops, on hosts without processes. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../test/support/fakes/fake-region.ts'
import { until } from '../../test/support/harness/waiting.ts'

describe('the loops of a region', () => {
  it('start a writer with a database, and readers that follow it', async () => {
    await using region = await FakeRegion.start()
    region.createCluster('demo', 3)
    await region.settled()
    const primary = { host: region.store.instance('demo-1')?.address, port: 5432 }
    assert.deepEqual(
      [1, 2, 3].map((number) => region.instance(`demo-${number}`)?.report.primary),
      [null, primary, primary],
    )
    assert.equal(await region.control.atRestorePoint('demo', null, ({ cluster }) => cluster), 'demo')
    assert.deepEqual(region.errors, [])
  })

  it('replace the writers of a lost host, and start them as readers when it is back', async () => {
    await using region = await FakeRegion.start({ hosts: 4 })
    region.createCluster('one', 2, ['a', 'b'])
    region.createCluster('two', 2, ['a', 'c'])
    region.createCluster('other', 2, ['d', 'b'])
    await region.settled()
    const writers = () => region.control.instances().filter(({ role }) => role === 'writer')
    const host = region.hostOf('one-1')
    host.lose()
    await until('all writers are available', () =>
      writers().every(({ zone, status }) => zone !== 'local-1a' && status === 'available'),
    )
    host.recover()
    await region.settled()
    assert.deepEqual(
      writers().map(({ name }) => name),
      ['one-2', 'other-1', 'two-2'],
    )
    assert.equal(region.instance('one-1')?.request.role, 'reader')
  })
})
