import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, mock } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { MemoryRegistry } from '../../test/support/fakes/memory-registry.ts'
import { type EchoThread, startEcho } from '../../test/support/storage/echo-thread.ts'
import { nodeId } from '../protocol/lsn.ts'
import { type Fleet, openFleet } from './tcp-fleet.ts'

describe('a fleet', () => {
  let fleet: Fleet
  let node: EchoThread
  let folder: string

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-fleet-'))
    node = await startEcho({ node: nodeId('z1'), folder, port: 0 })
    fleet = openFleet(new MemoryRegistry())
  })
  after(async () => {
    fleet.close()
    await node.stop()
    rmSync(folder, { recursive: true })
  })

  /** The number of ticks per second. Timers may be late, but never early. */
  async function ticksASecond(ms: number): Promise<number> {
    const tick = mock.method(fleet.volumes, 'tick')
    const startedMs = performance.now()
    await pause(ms)
    tick.mock.restore()
    return (tick.mock.callCount() * 1000) / (performance.now() - startedMs)
  }

  it('ticks rarely while it is idle, and often while a request is pending', async () => {
    await pause(50)
    const quiet = await ticksASecond(500)
    assert(quiet <= 12, `${quiet} a second`)
    // This node does not answer.
    const call = assert.rejects(fleet.dependencies.client.call(node.address, 'status', {}, 800), { code: 'TimedOut' })
    const busy = await ticksASecond(500)
    assert(busy >= 25, `${busy} a second`)
    await call
    await pause(50)
    assert((await ticksASecond(500)) <= 12)
  })

  /** Resolves with the next tick. */
  function nextTick(): Promise<void> {
    const { volumes } = fleet
    const tick = volumes.tick.bind(volumes)
    return new Promise((resolve) => {
      const mocked = mock.method(volumes, 'tick', () => {
        mocked.mock.restore()
        tick()
        resolve()
      })
    })
  }

  it('ticks soon after a request in an idle phase', async () => {
    const wakingMs: number[] = []
    for (let i = 0; i < 3; i++) {
      await pause(50)
      // Directly after a tick, the next regular one is 100 ms away.

      await nextTick()
      const startedMs = performance.now()
      const call = assert.rejects(fleet.dependencies.client.call(node.address, 'status', {}, 10), { code: 'TimedOut' })
      await nextTick()
      wakingMs.push(performance.now() - startedMs)
      await call
    }
    assert(Math.min(...wakingMs) < 50, `woken after ${wakingMs} ms`)
  })
})
