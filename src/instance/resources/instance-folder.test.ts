import assert from 'node:assert/strict'
import { closeSync, mkdirSync, mkdtempSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { holdScratchFiles, openScratchFile, openTemporaryFile } from './instance-folder.ts'

describe('local files of a file server', () => {
  it('can still be read by the process that holds them after their own process has closed them', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-scratch-'))
    try {
      assert.deepEqual(await holdScratchFiles(process.pid), [])
      mkdirSync(join(folder, 'scratch'))
      const files = [openScratchFile(folder).fd, openTemporaryFile(folder)]
      for (const [i, fd] of files.entries()) writeSync(fd, `${i}`)
      const held = await holdScratchFiles(process.pid)
      for (const fd of files) closeSync(fd)
      // A process that holds its own files may find one of the new descriptors, too.
      const texts = await Promise.all(held.map((file) => file.readFile('utf8')))
      assert.deepEqual(new Set(texts), new Set(['0', '1']))
      for (const file of held) await file.close()
    } finally {
      rmSync(folder, { recursive: true })
    }
  })

  it('cannot be held if the process has ended', async () => {
    assert.deepEqual(await holdScratchFiles(2 ** 30), [])
  })
})
