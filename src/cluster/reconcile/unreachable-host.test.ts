import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../../test/support/fakes/fake-region.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { AgentUnreachable } from '../../host/remote/remote-agent.ts'

describe('a start that fails because one of several hosts stops answering', () => {
  it('is not reported as a problem of the instance when that host starts again', async () => {
    await using region = await FakeRegion.start({ writesData: false, hasBackupStore: false })
    const { hosts, control, store, errors } = region
    const start = hosts.start.bind(hosts)
    hosts.start = () => Promise.reject(new AgentUnreachable())
    region.createCluster('demo')
    await until('the start has failed', () => errors.length > 0)
    const failing = control.failingStep(store.instance('demo-1')!)
    hosts.start = start
    await region.settled()
    errors.length = 0
    assert.equal(failing, undefined)
  })
})
