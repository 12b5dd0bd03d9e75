import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  clusterRecord,
  clusterStateOf,
  instanceRecord,
  PORT,
  plannedSteps,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { TIMEOUTS } from '../../instance/failure-detection/timeouts.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import { FOLLOW_EVERY_MS } from './follow-order.ts'
import { BUSY_HOST_MS_MAX } from './instance-health.ts'

const { loneWriterHungMs, writerHungMs } = TIMEOUTS.dedicated

const NOW_MS = 1_000_000
const NAMES = ['demo-1', 'demo-2', 'demo-3', 'demo-4']
const PRIMARY = { host: '127.20.0.1', port: PORT }

/** Plans for a writer and three readers. */
function plan(
  writer: Partial<InstanceReport>,
  reader: Partial<InstanceReport>,
  writerSeen: Partial<ObservedInstance> = {},
): ReturnType<typeof plannedSteps> {
  const seen = NAMES.map((name, i) => {
    const report = i === 0 ? { role: 'writer' as const, ...writer } : { primary: PRIMARY, ...reader }
    return seenInstance(reportOf(name, report), { reportedAtMs: NOW_MS, ...(i === 0 ? writerSeen : {}) })
  })
  const desired = { cluster: clusterRecord(), instances: NAMES.map((name) => instanceRecord(name)) }
  return plannedSteps(clusterStateOf(desired, seen, NOW_MS))
}

describe('on an overloaded host', () => {
  it('a writer gets more time to answer while its readers are late too, but not unlimited time', () => {
    const isReplaced = (writerMs: number, readerMs: number): boolean =>
      plan({ answeredMsAgo: writerMs }, { answeredMsAgo: readerMs }).some((step) => step.do === 'decide')
    assert.deepEqual([isReplaced(writerHungMs + 1, 1000), isReplaced(writerHungMs + 1, 3000)], [true, false])
    assert(isReplaced(writerHungMs + 1501, 3000))
    assert(isReplaced(writerHungMs + BUSY_HOST_MS_MAX + 1, 15_000))
  })

  it('a new writer gets as much time for its first answer as one without readers', () => {
    const isReplaced = (sinceMs: number): boolean =>
      plan({ answeredMsAgo: 60_000 }, {}, { availableSinceMs: NOW_MS - sinceMs }).some((step) => step.do === 'decide')
    assert.deepEqual(
      [isReplaced(writerHungMs + 1), isReplaced(loneWriterHungMs), isReplaced(loneWriterHungMs + 1)],
      [false, false, true],
    )
  })

  it('readers follow a new writer one after the other, once it accepts connections', () => {
    const lost = { primary: { host: '127.20.0.7', port: PORT } }
    const followers = (availableSinceMs: number | null, state: InstanceReport['state'] = 'available') =>
      plan({ state }, lost, { availableSinceMs }).map((step) => step.do === 'follow' && step.instance)
    assert.deepEqual(followers(null, 'starting'), [])
    assert.deepEqual(followers(NOW_MS), ['demo-2'])
    assert.deepEqual(followers(NOW_MS - 2 * FOLLOW_EVERY_MS), ['demo-2', 'demo-3', 'demo-4'])
  })

  it('readers reconnect soon to a writer that was restarted in place, and are told so for a short time only', () => {
    const told = (agoMs: number) =>
      plan({}, { streaming: false }, { availableSinceMs: NOW_MS - agoMs }).map(
        (step) => step.do === 'follow' && step.instance,
      )
    assert.deepEqual([told(0), told(250)], [['demo-2'], ['demo-2', 'demo-3', 'demo-4']])
    assert.deepEqual(told(5000), [])
  })
})
