import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { makeTemporaryFolder, moveIntoPlace } from './installation-folder.ts'

describe('the temporary folder of an installation', () => {
  it('has a path without symbolic links, which npm needs', async () => {
    const root = mkdtempSync(join(tmpdir(), 'borealis-engines-'))
    try {
      mkdirSync(join(root, 'kept'))
      symlinkSync(join(root, 'kept'), join(root, 'engines'))
      const temporary = await makeTemporaryFolder(join(root, 'engines', 'postgres'))
      assert.equal(dirname(temporary), join(root, 'kept'))
      writeFileSync(join(temporary, 'file'), '')
      await moveIntoPlace(temporary, join(root, 'engines', 'postgres'))
      assert.throws(() => mkdirSync(join(root, 'kept', 'postgres')), { code: 'EEXIST' })
    } finally {
      rmSync(root, { recursive: true })
    }
  })
})
