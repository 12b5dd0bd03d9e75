import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, it } from 'node:test'
import {
  below,
  type ConfinedPath,
  createLink,
  listNames,
  moveEntry,
  readText,
  removeEntry,
  statEntry,
  withEntry,
} from './confined-files.ts'
import { createOwned, makeOwnedFolder, openOwnedLog, replaceOwned } from './owned-files.ts'

let root = ''
const at = (path: string): string => join(root, path)
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'borealis-confined-'))
  for (const folder of ['run/folder', 'outside']) fs.mkdirSync(at(folder), { recursive: true })
  for (const file of ['run/folder/file', 'outside/file']) fs.writeFileSync(at(file), file)
})
afterEach(() => fs.rmSync(root, { recursive: true }))

function assertOutsideIsUnchanged(): void {
  assert.deepEqual(fs.readdirSync(at('outside')), ['file'])
  assert.equal(fs.readFileSync(at('outside/file'), 'utf8'), 'outside/file')
}

const OPERATIONS: Readonly<Record<string, (folder: ConfinedPath) => Promise<unknown>>> = {
  read: (folder) => readText(below(folder, 'file')),
  list: (folder) => listNames(folder),
  stat: (folder) => statEntry(below(folder, 'file')),
  append: async (folder) => (await openOwnedLog(below(folder, 'file'), undefined)).close(),
  create: async (folder) => (await createOwned(below(folder, 'file'), undefined)).close(),
  replace: (folder) => replaceOwned(below(folder, 'file'), 'new', undefined),
  mkdir: (folder) => makeOwnedFolder(below(folder, 'new'), undefined),
  link: (folder) => createLink('target', below(folder, 'new')),
  move: (folder) => moveEntry(below(folder, 'file'), below(at('run'), 'moved')),
  remove: (folder) => removeEntry(below(folder, 'file')),
}

describe('an operation below a folder', () => {
  for (const [name, operation] of Object.entries(OPERATIONS))
    it(`refuses a link on its way, and a path that leads up: ${name}`, async () => {
      fs.symlinkSync(at('outside'), at('run/link'))
      for (const folder of [below(at('run'), 'link'), below(at('run/link')), below(at('run/link/'))])
        await assert.rejects(operation(folder), {
          message: `${at('run/link')} must be a directory, not a link or a file`,
        })
      await assert.rejects(operation(below(at('run'), '../outside')), /is not a path below/)
      assertOutsideIsUnchanged()
      await operation(below(at('run'), 'folder'))
    })

  it('stays in the folder when that is replaced by a link meanwhile', async () => {
    await withEntry(below(at('run'), 'folder/file'), async (entry) => {
      fs.renameSync(at('run/folder'), at('run/former'))
      fs.symlinkSync(at('outside'), at('run/folder'))
      assert.equal(fs.readFileSync(entry, 'utf8'), 'run/folder/file')
    })
  })

  it('reads only regular files within a limit, and names them in errors', async () => {
    fs.symlinkSync(at('outside/file'), at('run/link'))
    execFileSync('mkfifo', [at('run/pipe')])
    await assert.rejects(readText(below(at('run'), 'link')), { code: 'ELOOP' })
    await assert.rejects(readText(below(at('run'), 'pipe')), { message: `${at('run/pipe')} must be a regular file` })
    await assert.rejects(readText(below(at('run'), 'folder/file'), 3), { code: 'EFBIG' })
    await assert.rejects(readText(below(at('run'), 'folder/none')), /ENOENT.*run\/folder\/none/)
  })

  it('refuses a hard link to a file of another user', { skip: process.getuid?.() !== 0 && 'we are not root' }, () => {
    fs.chownSync(at('run'), 65_525, 65_525)
    fs.linkSync(at('outside/file'), at('run/second'))
    return assert.rejects(readText(below(at('run'), 'second')), /hard link/)
  })

  it('removes a tree with its links, but not their targets', async () => {
    fs.symlinkSync(at('outside'), at('run/folder/link'))
    fs.writeFileSync(Buffer.concat([Buffer.from(at('run/folder/')), Buffer.of(0xff)]), '')
    for (const _ of [1, 2]) await removeEntry(below(at('run')))
    assert.deepEqual(fs.readdirSync(root), ['outside'])
    assertOutsideIsUnchanged()
  })
})
