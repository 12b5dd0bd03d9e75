import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { it } from 'node:test'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { LimitNotices } from '../../instance/messages/limit-notices.ts'
import { accountDatabase } from '../../records/accounts/account.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { createEventTable, eventsBetween } from '../../records/events/event-log.ts'
import { LimitEvents } from './limit-events.ts'

it('each limit that an instance reports is recorded as one event, even after a restart of the region', () => {
  const database = new DatabaseSync(':memory:')
  createEventTable(database)
  const member = '111122223333'
  const [first, tables] = [accountDatabase(database, '123456789012'), accountDatabase(database, member)]
  const store = {
    database,
    instance: (name: string) => ({ cluster: name.replace(/-1$/, '') }),
    cluster: (name: string) => ({ name, ...(name === 'demo' ? {} : { account: member }) }),
  } as unknown as ControlStore
  const records = { region: 'local-1', account: '123456789012', store }
  const notices = new LimitNotices()
  const seen = () => new Map([['demo-1', { report: { notices: notices.all } } as unknown as ObservedInstance]])
  const events = new LimitEvents(records)
  const details = { instance: 'demo-1', size: '900 MiB', limit: '1000 MiB' }
  notices.add('temporaryFilesLarge', details)
  notices.add('temporaryFilesLimited', { ...details, pid: '77' })
  events.recordNew(seen())
  events.recordNew(seen())
  new LimitEvents(records).recordNew(seen())
  notices.add('slotInvalidated', { slot: 's', reason: 'it kept too much write-ahead log' })
  events.recordNew(seen())
  const messages = eventsBetween(first, 0, Date.now() + 1000).map(({ message }) => message)
  assert.equal(messages.length, 3)
  assert.match(messages[1] ?? '', /demo-1 exceeded the 1000 MiB .* process 77, which had written 900 MiB/)
  assert.match(messages[2] ?? '', /slot s was invalidated/)
  // An instance of another account.
  events.recordNew(new Map([['shop-1', seen().get('demo-1') as ObservedInstance]]))
  const arns = [first, tables].map((each) => eventsBetween(each, 0, Date.now() + 1000).map(({ arn }) => arn))
  assert.deepEqual(
    arns.map((each) => [...new Set(each)]),
    [['arn:aws:rds:local-1:123456789012:db:demo-1'], [`arn:aws:rds:local-1:${member}:db:shop-1`]],
  )
})
