import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { DEFAULT_NODE_OPTIONS } from '../../storage/context/node-options.ts'
import { createHome, homeAt } from './home.ts'
import { checkSpace, newRegionBytes } from './space-check.ts'

it('a new region reports how much space it needs; one with data starts with a few MiB', () => {
  const home = homeAt(mkdtempSync(join(tmpdir(), 'borealis-space-')))
  try {
    createHome(home)
    // More than any disk has.
    const settings = [`growthReserveBytes=${2 ** 52}`]
    assert.throws(() => checkSpace(home, settings), /GiB free, and a new region needs \d+\.\d GiB: free some space/)
    mkdirSync(join(home.zones, 'a', 'a1'), { recursive: true })
    checkSpace(home, settings)
  } finally {
    rmSync(home.root, { recursive: true })
  }
  const gib = newRegionBytes(DEFAULT_NODE_OPTIONS) / 2 ** 30
  assert.ok(gib > 1.5 && gib < 3, `${gib} GiB`)
})
