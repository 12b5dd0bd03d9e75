import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FakeRegion } from '../../test/support/fakes/fake-region.ts'
import { until } from '../../test/support/harness/waiting.ts'
import { MissedSettings } from './missed-settings.ts'

describe('a new manager', () => {
  it('sends running instances the settings and the password that they have missed, once', async () => {
    await using region = await FakeRegion.start({ writesData: false, hasBackupStore: false })
    region.createCluster('demo', 2)
    await region.settled()
    const { store } = region
    const [writer, reader] = [region.instance('demo-1')!, region.instance('demo-2')!]
    // The records have changes that the instances lack, and nothing in memory remembers that.
    const { parameters } = reader
    const lacking = {}
    reader.parameters = lacking
    store.putCluster({ ...store.cluster('demo')!, masterPassword: 'battery-staple', hasOldPassword: true })
    const missed = new MissedSettings(region)
    await missed.send()
    await until('the password has arrived', () => `${writer.passwords}` === 'battery-staple')
    await until('the parameters have arrived', () => reader.parameters !== lacking)
    assert.deepEqual(reader.parameters, parameters)
    assert.equal(store.cluster('demo')?.hasOldPassword, undefined)

    region.control.reconfigureInstances = () => assert.fail('it was sent again')
    region.hostOf('demo-2').recover()
    await missed.send()
  })
})
