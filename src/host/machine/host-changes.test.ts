import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { FOLDER_MODE, folderMode, openFolders } from './folder-modes.ts'
import { HostChanges } from './host-changes.ts'

let root = ''
const list = (): string => join(root, 'list')
const closed = (): string => join(root, 'closed')
const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8)

function region(name: string): HostChanges {
  const home = join(root, 'closed', name)
  mkdirSync(home, { recursive: true })
  return new HostChanges(home, { [FOLDER_MODE]: folderMode }, list())
}

const open = (changes: HostChanges): Promise<void> =>
  changes.apply(FOLDER_MODE, closed(), (now) => (now === '0700' ? '0701' : undefined))

describe('a change to the host', () => {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'borealis-changes-'))
    mkdirSync(closed())
    chmodSync(closed(), 0o700)
  })
  afterEach(() => rmSync(root, { recursive: true }))

  it('is described to users, and reverted completely', async () => {
    const one = region('one')
    await open(one)
    assert.equal(modeOf(closed()), '701')
    assert.deepEqual(one.describe(), [`mode of ${closed()}: 0701 instead of 0700, so that engines can pass through it`])
    assert.deepEqual(await one.release(), [])
    assert.equal(modeOf(closed()), '700')
    assert.deepEqual(one.describe(), [])
    assert(!existsSync(list()))
  })

  it('stays as long as any region needs it', async () => {
    for (const order of [
      ['one', 'two'],
      ['two', 'one'],
    ] as const) {
      for (const name of ['one', 'two']) await open(region(name))
      const [first, last] = order
      assert.equal((await region(first).release()).length, 1)
      assert.equal(modeOf(closed()), '701')
      assert.equal(region(last).describe().length, 1)
      assert.deepEqual(await region(last).release(), [])
      assert.equal(modeOf(closed()), '700')
    }
  })

  it('is reverted by the next process of the region, too', async () => {
    await open(region('one'))
    await open(region('one'))
    await region('one').release()
    assert.equal(modeOf(closed()), '700')
  })

  it('is not needed by homes that were deleted or have not run since the last reboot', async () => {
    await open(region('deleted'))
    await open(region('one'))
    rmSync(join(closed(), 'deleted'), { recursive: true })
    await region('one').release()
    assert.equal(modeOf(closed()), '700')

    await open(region('one'))
    const file = join(list(), 'changes.json')
    const { format, changes } = JSON.parse(readFileSync(file, 'utf8'))
    for (const change of changes) for (const home of Object.keys(change.homes)) change.homes[home] = 'before'
    writeFileSync(file, JSON.stringify({ format, changes }))
    assert.deepEqual(region('one').describe(), [])
    await region('two').release()
    assert.equal(modeOf(closed()), '700')
  })

  it('is not reverted when others have changed the value since', async () => {
    await open(region('one'))
    chmodSync(closed(), 0o755)
    await region('one').release()
    assert.equal(modeOf(closed()), '755')
  })

  it('is applied again after others reverted it, and not listed when the value was right already', async () => {
    await open(region('one'))
    chmodSync(closed(), 0o700)
    await open(region('one'))
    assert.equal(modeOf(closed()), '701')
    await region('one').release()
    assert.equal(modeOf(closed()), '700')
    chmodSync(closed(), 0o711)
    await open(region('one'))
    assert(!existsSync(list()))
  })

  it('is applied by one region at a time', async () => {
    const names = Array.from({ length: 20 }, (_, i) => `region-${i}`)
    await Promise.all(names.map((name) => open(region(name))))
    await Promise.all(names.map((name) => region(name).release()))
    assert.equal(modeOf(closed()), '700')
    assert(!existsSync(list()))
  })

  it('lets other users pass through the folders above a home, but not list them', {
    skip: process.getuid?.() === 0 ? false : 'engines run as another user only where root starts them',
  }, async () => {
    chmodSync(root, 0o755)
    const one = region('one')
    await openFolders(one, join(closed(), 'one'))
    assert.equal(modeOf(closed()), '701')
    assert.equal(one.describe().length, 1)
    const two = region('two')
    await openFolders(two, join(closed(), 'two'))
    await one.release()
    assert.equal(modeOf(closed()), '701')
    await two.release()
    assert.equal(modeOf(closed()), '700')
  })
})
