import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Readiness } from '../system/readable-watch.ts'
import { Opcode } from './kernel-abi.ts'
import { RequestPolling } from './request-polling.ts'

/** Time passes only in yields, and where a test adds it. */
function polling() {
  const machine = { nowMs: 0, yieldMs: 0.01, yields: 0, readiness: (): Readiness => 'nothing' }
  const polled = new RequestPolling({
    now: () => machine.nowMs,
    check: () => machine.readiness(),
    yieldProcessor: () => {
      machine.nowMs += machine.yieldMs
      machine.yields++
    },
  })
  const request = (count: number, opcode: number = Opcode.LOOKUP, gapMs = 0.05) => {
    for (let i = 0; i < count; i++) {
      machine.nowMs += gapMs
      polled.noteRequest(opcode)
    }
  }
  /** @returns the result, and how long it took */
  const poll = () => {
    const fromMs = machine.nowMs
    return { hasRequest: polled.poll(), ms: machine.nowMs - fromMs }
  }
  return { machine, request, poll }
}

const NO_POLLING = { hasRequest: false, ms: 0 }

describe('polling for requests', () => {
  it('returns when the next request of a series arrives', () => {
    const { machine, request, poll } = polling()
    request(40)
    machine.readiness = () => (machine.yields < 7 ? 'nothing' : 'readable')
    assert.equal(poll().hasRequest, true)
    assert.equal(machine.yields, 7)
  })

  it('ends within half a millisecond after a series, and does not begin again', () => {
    const { request, poll } = polling()
    request(40)
    const { hasRequest, ms } = poll()
    assert.ok(!hasRequest && ms > 0.1 && ms < 0.5, `${ms} ms`)
    request(1, Opcode.WRITE)
    assert.deepEqual(poll(), NO_POLLING)
  })

  it('ends at once when the event loop has other work', () => {
    const { machine, request, poll } = polling()
    request(40)
    machine.readiness = () => 'other'
    assert.equal(poll().hasRequest, false)
    assert.equal(machine.yields, 1)
  })

  it('does not begin for reads, writes and syncs, nor for few or rare requests', () => {
    const loads: [count: number, opcode?: number, gapMs?: number][] = [
      [1000, Opcode.READ],
      [1000, Opcode.WRITE],
      [1000, Opcode.FSYNC],
      [8],
      [1000, Opcode.LOOKUP, 10],
    ]
    for (const load of loads) {
      const { request, poll } = polling()
      request(...load)
      assert.deepEqual(poll(), NO_POLLING, `${load}`)
    }
  })

  it('pauses after a busy thread has taken the processor', () => {
    const { machine, request, poll } = polling()
    request(40)
    machine.yieldMs = 3
    poll()
    assert.equal(machine.yields, 1)
    machine.yieldMs = 0.01
    request(40)
    assert.deepEqual(poll(), NO_POLLING)
    request(1000)
    assert.ok(poll().ms > 0)
  })
})
