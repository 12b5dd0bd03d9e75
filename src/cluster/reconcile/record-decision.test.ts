import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import { clusterRecord, instanceRecord } from '../../../test/support/fakes/cluster-records.ts'
import { accountDatabase } from '../../records/accounts/account.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { eventsBetween } from '../../records/events/event-log.ts'
import { arnOf } from '../../records/names/arn.ts'
import { putTags, tagsOf } from '../../records/resources/tags.ts'
import type { DesiredState } from '../decisions/cluster-state.ts'
import type { Decision } from '../decisions/decision.ts'
import { recordDecision } from './record-decision.ts'

const scope = { region: 'local-1', account: '123456789012' }
const TAG = { key: 'team', value: 'data' }

function setUp() {
  const store = ControlStore.open(':memory:')
  createControlTables(store.database)
  const cluster = store.putCluster(clusterRecord())
  const instances = ['demo-1', 'demo-2'].map((name) => store.putInstance(instanceRecord(name)))
  const lists = { type: 'ANY', staticMembers: ['demo-2'], excludedMembers: [] } as const
  store.putEndpoint({ name: 'reports', resourceId: '', cluster: 'demo', createdMs: 0, address: '127.20.9.8', ...lists })
  putTags(accountDatabase(store.database, scope.account), arnOf(scope, 'db', 'demo-2'), [TAG])
  const committed: Decision[] = []
  return {
    store,
    committed,
    record: (decision: Decision, before: DesiredState = { cluster, instances }) =>
      recordDecision(
        { ...scope, store, hosts: { machines: () => [] }, onDecision: (_, each) => committed.push(each) },
        before,
        decision,
      ),
    tags: (instance: string) => tagsOf(accountDatabase(store.database, scope.account), arnOf(scope, 'db', instance)),
    events: () =>
      eventsBetween(accountDatabase(store.database, scope.account), 0, Date.now()).map(({ message }) => message),
  }
}

describe('a recorded decision', () => {
  it('changes the records and adds its events', () => {
    const { store, record, events, committed } = setUp()
    assert.equal(record({ kind: 'failover', to: 'demo-2', why: '' }).writer, 'demo-2')
    assert.equal(store.cluster('demo')?.writer, 'demo-2')
    assert.deepEqual(events(), ['Started same AZ failover to DB instance: demo-2.'])
    assert.equal(committed.length, 1)
  })

  it('that an instance was renamed moves its tags and its place in endpoints', () => {
    const { store, record, tags } = setUp()
    record({ kind: 'renamed', instance: 'demo-2', to: 'reader' })
    assert.deepEqual([store.instance('demo-2'), store.instance('reader')?.name], [undefined, 'reader'])
    assert.deepEqual([tags('demo-2'), tags('reader')], [[], [TAG]])
    assert.deepEqual(store.endpoint('reports')?.staticMembers, ['reader'])
  })

  it('that an instance was removed deletes its tags', () => {
    const { store, record, tags } = setUp()
    record({ kind: 'removed', instance: 'demo-2' })
    assert.deepEqual([store.instance('demo-2'), tags('demo-2')], [undefined, []])
  })

  it('is committed as a whole or not at all', () => {
    const { store, record, committed } = setUp()
    store.database.exec(
      `CREATE TEMP TRIGGER full BEFORE INSERT ON event BEGIN SELECT RAISE(ROLLBACK, 'database or disk is full'); END`,
    )
    assert.throws(() => record({ kind: 'failover', to: 'demo-2', why: '' }), /disk is full/)
    assert.deepEqual([store.cluster('demo')?.writer, committed], ['demo-1', []])
  })
})
