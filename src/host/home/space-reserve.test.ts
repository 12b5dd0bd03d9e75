import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { RESERVE_BYTES, SpaceReserve } from './space-reserve.ts'

it('the reserve is created when much space is free, and deleted when the disk is full', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-reserve-'))
  const path = join(folder, 'reserve')
  let freeBytes = 2 ** 40
  try {
    new SpaceReserve(path, () => 2 ** 30).update()
    assert.equal(existsSync(path), false, 'little space is free')
    const first = new SpaceReserve(path, () => freeBytes)
    first.update()
    await first.created
    const { size, blocks } = statSync(path)
    assert.ok(size === RESERVE_BYTES && blocks * 512 >= RESERVE_BYTES, 'its blocks are allocated')
    // Also by a region that finds it.
    const reserve = new SpaceReserve(path, () => freeBytes)
    freeBytes = 2 ** 30
    assert.equal(reserve.releaseIfFull(), false)
    freeBytes = 4096
    assert.equal(reserve.releaseIfFull(), true)
    assert.equal(existsSync(path), false)
    assert.equal(reserve.releaseIfFull(), false)
  } finally {
    rmSync(folder, { recursive: true })
  }
})
