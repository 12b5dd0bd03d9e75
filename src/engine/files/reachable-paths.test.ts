import assert from 'node:assert/strict'
import { chmod, mkdir, mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { checkReachable } from './reachable-paths.ts'

it('the error names the folder that the engine cannot access, whose mode is not changed', async () => {
  const root = await mkdtemp(join(tmpdir(), 'borealis-reachable-'))
  const closed = join(root, 'closed')
  try {
    await chmod(root, 0o755)
    await mkdir(closed, { mode: 0o700 })
    await assert.rejects(checkReachable([root, join(closed, 'file')], { uid: 65_525, gid: 65_525 }), {
      code: 'MachineNotReady',
      message: new RegExp(`user 65525, which has no access to ${closed}`),
    })
    assert.equal((await stat(closed)).mode & 0o777, 0o700)
  } finally {
    await rm(root, { recursive: true })
  }
})
