import assert from 'node:assert/strict'
import { it } from 'node:test'
import { CpuSpeed } from './cpu-speed.ts'

it('the speed ignores interrupted probes, follows a lasting change, and is never above the reference', () => {
  let [probes, usualMs] = [0, 1.4]
  const speed = new CpuSpeed(() => (probes++ % 5 === 0 ? 50 : usualMs))
  const slowdowns = () => Array.from({ length: 40 }, () => speed.slowdown())
  assert.deepEqual(new Set(slowdowns()), new Set([2]))
  usualMs = 0.1
  assert.equal(slowdowns().at(-1), 1)
})
