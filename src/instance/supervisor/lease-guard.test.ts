import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { TAKEOVER_MS } from '../../protocol/lease-terms.ts'
import { bootTimeMs } from '../../system/time/boot-clock.ts'
import { writeHostStage } from '../failure-detection/host-stage.ts'
import { TIMEOUTS } from '../failure-detection/timeouts.ts'
import type { LeaseSettings } from '../messages/lease-messages.ts'
import { LeaseGuard } from './lease-guard.ts'

const volume = 'vol-0000002a'
/** The end of a lease kills this process. */
const DAY_MS = 86_400_000

const home = mkdtempSync(join(tmpdir(), 'borealis-guard-'))
mkdirSync(join(home, 'region'))
after(() => rmSync(home, { recursive: true }))

function openedGuard(lease: LeaseSettings, previousEpoch: number, endedAtMs = bootTimeMs() + DAY_MS) {
  const events: string[] = []
  const guard = new LeaseGuard(
    { role: 'writer', home, volume, lease },
    {
      expired: () => events.push('expired'),
      fenced: () => events.push('fenced'),
      tookOver: () => events.push('sole'),
      onError: (_, error) => assert.ifError(error),
    },
  )
  guard.renew({ untilMs: bootTimeMs() + DAY_MS, opening: { epoch: 9, previousEpoch, endedAtMs } })
  return { guard, events }
}

describe('a new writer', () => {
  it('does not wait when the previous one has ended', () => {
    assert.equal(openedGuard({ ended: { volume, epoch: 7 } }, 7).guard.takeover, undefined)
  })

  it('waits when nothing is known, when another one came in between, and on another volume', () => {
    for (const lease of [{}, { ended: { volume, epoch: 6 } }, { ended: { volume: 'vol-00000001', epoch: 7 } }])
      assert.equal(openedGuard(lease, 7).guard.isSole, false)
  })

  it('stops waiting when it hears that the previous one has ended', () => {
    const { guard, events } = openedGuard({}, 7)
    guard.configure({ ended: { volume, epoch: 7 } })
    assert.deepEqual(events, ['sole'])
  })

  it('counts the wait from its opening', (context) => {
    context.mock.timers.enable({ apis: ['setTimeout'] })
    const { guard } = openedGuard({}, 7, bootTimeMs() - TAKEOVER_MS)
    context.mock.timers.tick(1)
    assert(guard.isSole)
  })

  it('waits for a long lease with the preset `shared`, and during a change', (context) => {
    context.mock.timers.enable({ apis: ['setTimeout'] })
    context.after(() => writeHostStage(home, 'dedicated'))
    for (const stage of ['shared', 'changing'] as const) {
      writeHostStage(home, stage)
      const { guard } = openedGuard({}, 7, bootTimeMs() + DAY_MS)
      context.mock.timers.tick(DAY_MS + TAKEOVER_MS + 1000)
      assert(!guard.isSole)
      context.mock.timers.tick(TIMEOUTS.shared.writerTakeoverMs - TAKEOVER_MS)
      assert(guard.isSole)
    }
  })
})

describe('a writer whose file server is replaced', () => {
  it('is fenced if another writer had the volume in between', () => {
    const { guard, events } = openedGuard({}, 7)
    const untilMs = bootTimeMs() + DAY_MS
    guard.renew({ untilMs, opening: { epoch: 11, previousEpoch: 9, endedAtMs: 0 } })
    assert.deepEqual(events, [])
    guard.renew({ untilMs, opening: { epoch: 13, previousEpoch: 12, endedAtMs: 0 } })
    assert.deepEqual(events, ['fenced'])
  })
})
