import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { copyDatabase, UNFINISHED, writtenRanges } from './database-copy.ts'

const KIB = 1 << 10

describe('the parts of a file that a copy writes', () => {
  it('leave out long runs of zeros only', () => {
    const content = Buffer.alloc(1024 * KIB + 100)
    assert.deepEqual(writtenRanges(content), [])
    for (const at of [8 * KIB, 24 * KIB, 512 * KIB, 1024 * KIB]) content[at] = 1
    assert.deepEqual(writtenRanges(content), [
      { start: 8 * KIB, end: 32 * KIB },
      { start: 512 * KIB, end: 520 * KIB },
      { start: 1024 * KIB, end: 1024 * KIB + 100 },
    ])
  })
})

describe('a database that is copied from a template', () => {
  const inFolder = async (use: (folder: string) => Promise<void>): Promise<void> => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-copy-'))
    try {
      await use(folder)
    } finally {
      rmSync(folder, { recursive: true })
    }
  }

  it('has the same files, except for what is changed, and replaces an unfinished copy', () =>
    inFolder(async (folder) => {
      const [template, directory] = [join(folder, 'template'), join(folder, 'data')]
      mkdirSync(join(template, 'inner'), { recursive: true })
      const sparse = Buffer.alloc(200 * KIB)
      sparse[100 * KIB] = 7
      writeFileSync(join(template, 'sparse'), sparse)
      writeFileSync(join(template, 'inner', 'identity'), 'old')
      mkdirSync(directory)
      writeFileSync(join(directory, UNFINISHED), '')
      writeFileSync(join(directory, 'half'), 'x')
      const change = (path: string, content: Buffer) => (path === 'inner/identity' ? Buffer.from('new') : content)
      await copyDatabase({ template, directory, account: undefined, change })
      assert.deepEqual(readFileSync(join(directory, 'sparse')), sparse)
      assert.equal(readFileSync(join(directory, 'inner', 'identity'), 'utf8'), 'new')
      assert.equal(statSync(join(directory, 'inner')).mode & 0o777, 0o700)
      for (const name of [UNFINISHED, 'half']) assert.equal(existsSync(join(directory, name)), false, name)
      await assert.rejects(copyDatabase({ template, directory, account: undefined }), { code: 'AlreadyExists' })
    }))
})
