import assert from 'node:assert/strict'
import { closeSync, readSync, writeSync } from 'node:fs'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { libc } from './libc.ts'
import { ReadableWatch } from './readable-watch.ts'

it('distinguishes its own descriptor from other work of the event loop, without waiting', {
  timeout: 30_000,
}, async (t) => {
  const watched = () => {
    const fd = libc.eventfd(0, 0)
    const watch = new ReadableWatch(fd, () => {})
    watch.start()
    t.after(() => {
      watch.close()
      closeSync(fd)
    })
    return { watch, signal: () => writeSync(fd, BigUint64Array.of(1n)), reset: () => readSync(fd, Buffer.alloc(8)) }
  }
  const [own, other] = [watched(), watched()]
  // The event loop adds the descriptors in its next turn, and the test runner has events of its own.
  await nextTurn()
  do await nextTurn()
  while (own.watch.check() !== 'nothing' && !t.signal.aborted)
  other.signal()
  assert.equal(own.watch.check(), 'other')
  own.signal()
  assert.equal(own.watch.check(), 'readable')
  own.reset()
  assert.equal(own.watch.check(), 'other')
})
