import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { reportOf } from '../../../test/support/fakes/cluster-records.ts'
import type { InstanceReport } from '../../instance/messages/instance-report.ts'
import {
  isStranded,
  STRANDED_MS_MAX,
  STREAM_MS_MAX,
  type StalledReader,
  stalledReader,
  versionProblem,
} from './stranded-readers.ts'

const writer = reportOf('demo-1', { role: 'writer', position: '0/5000' })
const at = (position: string, streaming: boolean, more: Partial<InstanceReport> = {}): InstanceReport =>
  reportOf('demo-2', { position, streaming, ...more })

/** The result after reports that arrive once a second. */
const after = (...reports: readonly InstanceReport[]): StalledReader | undefined =>
  reports.reduce<StalledReader | undefined>((before, own, s) => stalledReader(before, own, writer, s * 1000), undefined)
const times = (count: number, report: InstanceReport): InstanceReport[] => Array.from({ length: count }, () => report)

describe('a reader is stranded', () => {
  it('when it has had no connection and a position other than its writer’s for a long time', () => {
    for (const position of ['0/4000', '0/6000']) {
      const stalled = after(...times(30, at(position, false)))
      assert.deepEqual(stalled, { position, sinceMs: 0, disconnectedAtMs: 29_000 })
      assert.equal(isStranded(stalled as StalledReader, 0, STRANDED_MS_MAX), false)
      assert.equal(isStranded(stalled as StalledReader, 0, STRANDED_MS_MAX + 1), true)
    }
  })

  it('also when it repeatedly connects and receives log that it cannot replay', () => {
    const flapping = Array.from({ length: 30 }, (_, i) => at('0/4000', i % 3 > 0))
    assert.equal(after(...flapping)?.sinceMs, 0)
  })

  it('not before the control plane has watched it for that time', () => {
    const stalled = { position: '0/4000', sinceMs: 0, disconnectedAtMs: 0 }
    assert.equal(isStranded(stalled, 60_000 - STRANDED_MS_MAX, 60_000), false)
  })

  it('not while it progresses, has the position of its writer, has no storage, or the writer’s position is unknown', () => {
    assert.equal(after(at('0/3000', false), at('0/4000', false))?.sinceMs, 1000)
    assert.equal(after(...times(30, at('0/5000', false))), undefined)
    assert.equal(after(...times(30, at('0/4000', false, { storage: 'waiting' }))), undefined)
    for (const none of [undefined, { ...writer, position: null }])
      assert.equal(stalledReader(undefined, at('0/4000', false), none, 0), undefined)
  })

  it('not while it is connected and queries delay the replay', () => {
    assert.equal(after(...times(60, at('0/4000', true))), undefined)
    const held = [at('0/4000', false), ...times(STREAM_MS_MAX / 1000 + 1, at('0/4000', true))]
    assert.equal(after(...held), undefined)
    assert.deepEqual(after(...held, at('0/4000', false))?.sinceMs, held.length * 1000)
  })
})

describe('a reader of an earlier version', () => {
  const newer = { ...writer, replication: 'certificate' } as const

  it('is restarted when its writer requires a certificate', () => {
    assert.match(versionProblem(at('0/4000', false), newer) ?? '', /version/)
    assert.equal(versionProblem(at('0/4000', true), newer), undefined)
    assert.equal(versionProblem(at('0/4000', false), writer), undefined)
    assert.equal(versionProblem(at('0/4000', false, { replication: 'certificate' }), newer), undefined)
    assert.equal(versionProblem(null, undefined), undefined)
  })
})
