import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { machinesWith } from '../../../test/support/fakes/fake-machines.ts'
import type { StoreAccess } from '../../host/interface/backup-operations.ts'
import type { HostAgent } from '../../host/interface/host-agent.ts'
import { accountDatabase, recordRegion } from '../../records/accounts/account.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { eventsBetween } from '../../records/events/event-log.ts'
import { StoreChecks, storeProblem } from './store-checks.ts'

const USABLE = { problem: null, regions: ['other', 'own'] }

describe('the result of a host that checks the backup store', () => {
  it('counts only if the store has this region', () => {
    assert.equal(storeProblem(USABLE, 'own'), null)
    for (const regions of [[], ['other']])
      assert.match(storeProblem({ problem: null, regions }, 'own') ?? '', /no backups of this region/)
  })

  it('is validated, and made safe for logs', () => {
    assert.equal(storeProblem({ problem: 'a\nb' }, 'own'), 'a?b')
    for (const access of [null, {}, { problem: null }, { problem: null, regions: 'own' }])
      assert.throws(() => storeProblem(access, 'own'), { code: 'InvalidField' })
  })

  it('is reported once for each change, also across a takeover, and is unknown without a response', async () => {
    const store = ControlStore.open(':memory:')
    const { database } = store
    createControlTables(database)
    recordRegion(database, 'local-1')
    let access: StoreAccess | undefined
    const request = async () => access ?? assert.fail('the agent has no such operation')
    const agent = { request, subscribe: () => () => {} } as HostAgent
    const checkAsNewManager = async (given: StoreAccess | undefined) => {
      access = given
      const machines = machinesWith([agent], ['a'])
      const checks = new StoreChecks({ database, machines, region: 'own', isConfigured: true, say: () => {} })
      checks.start()
      const [result] = await checks.checkAll()
      checks.stop()
      return result?.state
    }
    const states = []
    for (const given of [USABLE, { problem: 'denied' }, undefined, { problem: 'slow' }, USABLE, USABLE])
      states.push(await checkAsNewManager(given))
    assert.deepEqual(states, ['ok', 'failed', 'unchecked', 'failed', 'ok', 'ok'])
    const events = eventsBetween(accountDatabase(database, undefined), 0, Date.now()).map(({ id }) => id)
    assert.deepEqual(events, ['BOREALIS-EVENT-0540', 'BOREALIS-EVENT-0541'])
    store.close()
  })
})
