import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, beforeEach, describe, it } from 'node:test'
import { HostChanges } from './host-changes.ts'
import { LARGE_PAGES, LargePages, largePages, revertEarlierVersion } from './large-pages.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-pages-'))
const setting = join(root, 'shmem_enabled')
const said: string[] = []

function region(name = 'one'): { readonly pages: LargePages; readonly changes: HostChanges } {
  const home = join(root, name)
  mkdirSync(home, { recursive: true })
  const changes = new HostChanges(home, { [LARGE_PAGES]: largePages }, join(root, 'changes'))
  return { changes, pages: new LargePages(changes, (line) => said.push(line), setting) }
}

/** Writes the setting in the format of the kernel. */
const hold = (value: string): void =>
  writeFileSync(
    setting,
    `${['always', 'within_size', 'advise', 'never', 'deny', 'force'].join(' ')}\n`.replace(value, `[${value}]`),
  )
const held = (): string => readFileSync(setting, 'utf8')

describe('large pages for shared memory', () => {
  beforeEach(() => said.splice(0))
  after(() => rmSync(root, { recursive: true }))

  it('are enabled while a region runs, even if another region was killed', async () => {
    hold('never')
    await region().pages.enable()
    assert.equal(held(), 'within_size')
    hold('within_size')
    const next = region()
    await next.pages.enable()
    await next.changes.release()
    assert.equal(held(), 'never')
    assert.deepEqual(said, [])
  })

  it('are not changed when the setting is not the default', async () => {
    for (const value of ['always', 'advise', 'deny']) {
      hold(value)
      const before = held()
      const { pages, changes } = region()
      await pages.enable()
      await changes.release()
      assert.equal(held(), before)
    }
    hold('never')
    const { pages, changes } = region()
    await pages.enable()
    hold('always')
    const chosen = held()
    await changes.release()
    assert.equal(held(), chosen)
  })

  it('are reverted after the first release was killed', () => {
    const note = join(root, 'note')
    hold('within_size')
    revertEarlierVersion(note, setting)
    assert.match(held(), /\[within_size\]/)
    writeFileSync(note, '')
    revertEarlierVersion(note, setting)
    assert.equal(held(), 'never')
    assert(!existsSync(note))
  })

  it('can be excluded by a setting', async () => {
    hold('never')
    const before = held()
    const { BOREALIS_LARGE_PAGES: set } = process.env
    process.env.BOREALIS_LARGE_PAGES = 'none'
    try {
      await region().pages.enable()
    } finally {
      if (set === undefined) delete process.env.BOREALIS_LARGE_PAGES
      else process.env.BOREALIS_LARGE_PAGES = set
    }
    assert.equal(held(), before)
  })

  it('are suggested to the user once when the setting cannot be changed', async () => {
    rmSync(setting)
    const { pages } = region()
    await pages.enable()
    await pages.enable()
    assert.equal(said.length, 1)
    assert.match(said[0]!, /within_size/)
  })
})
