import assert from 'node:assert/strict'
import { lstatSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { createOwned, makeOwnedFolder, replaceOwned } from './owned-files.ts'

const engine = process.getuid?.() === 0 ? { uid: 65_525, gid: 65_525 } : undefined
const ownerOf = (path: string): number => lstatSync(path).uid
const ours = process.getuid?.()

describe('files created in a folder of the engine', () => {
  let root = ''
  let outside = ''
  const inside = (name: string): string => join(root, 'run', name)
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'borealis-owned-'))
    mkdirSync(join(root, 'run'))
    outside = join(root, 'outside')
  })
  afterEach(() => rmSync(root, { recursive: true }))

  it('belong to the engine, and only its user can read them', async () => {
    await replaceOwned(inside('file'), 'new', engine)
    await makeOwnedFolder(inside('folder'), engine)
    await makeOwnedFolder(inside('folder'), engine)
    for (const name of ['file', 'folder']) {
      assert.equal(ownerOf(inside(name)), engine?.uid ?? ours)
      assert.equal(statSync(inside(name)).mode & 0o077, 0)
    }
    assert.equal(readFileSync(inside('file'), 'utf8'), 'new')
  })

  it('replace symbolic links without changing their targets', async () => {
    writeFileSync(outside, 'kept')
    for (const name of ['file', 'file.new', 'other']) symlinkSync(outside, inside(name))
    await replaceOwned(inside('file'), 'new', engine)
    await (await createOwned(inside('other'), engine)).close()
    assert.equal(readFileSync(outside, 'utf8'), 'kept')
    assert.equal(ownerOf(outside), ours)
    assert.equal(readFileSync(inside('file'), 'utf8'), 'new')
  })

  it('are in folders that replace symbolic links', async () => {
    mkdirSync(outside)
    symlinkSync(outside, inside('folder'))
    await makeOwnedFolder(inside('folder'), engine)
    assert(lstatSync(inside('folder')).isDirectory())
    assert.equal(ownerOf(outside), ours)
  })
})
