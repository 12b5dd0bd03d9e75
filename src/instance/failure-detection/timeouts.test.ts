import assert from 'node:assert/strict'
import { it } from 'node:test'
import { KILL_AFTER_MS } from '../../protocol/lease-terms.ts'
import { leasesEndMs, PRESETS, TIMEOUTS } from './timeouts.ts'

/** Clocks may run at rates that differ by 1 %. */
const DRIFT = 1.01

it('a takeover outlasts the leases of all stages that hosts can have at the same time', () => {
  for (const preset of PRESETS) {
    const stages = [TIMEOUTS[preset], TIMEOUTS.changing]
    for (const holder of stages) {
      for (const successor of stages) {
        assert(DRIFT * (holder.writerLeaseMs + KILL_AFTER_MS) < successor.writerTakeoverMs)
        assert(DRIFT * holder.managerLeaseMs < successor.managerTakeoverMs)
        assert(holder.requestLeaseMs <= successor.hostSilentMs)
      }
    }
    const { writerLeaseMs, managerLeaseMs, requestLeaseMs } = TIMEOUTS[preset]
    assert(DRIFT * Math.max(writerLeaseMs, managerLeaseMs, requestLeaseMs) < leasesEndMs(TIMEOUTS[preset]))
  }
})
