import assert from 'node:assert/strict'
import { chmod, mkdir, mkdtemp, rm, stat, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { closedFolders, engineAccount } from './account.ts'

const account = { uid: 65_525, gid: 65_525 }

describe('folders above a file', () => {
  let root = ''
  let inner = ''
  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'borealis-account-'))
    inner = join(root, 'closed', 'open')
    await mkdir(inner, { recursive: true })
    await chmod(root, 0o755)
    await chmod(join(root, 'closed'), 0o700)
    await chmod(inner, 0o755)
  })
  after(() => rm(root, { recursive: true }))
  const path = (): string => join(inner, 'file')

  it('that an account cannot pass through are found', async () => {
    assert.deepEqual(await closedFolders(path(), account), [join(root, 'closed')])
    assert.deepEqual(await closedFolders(path(), undefined), [])
  })

  it('are also found behind symbolic links', async () => {
    await symlink(inner, join(root, 'link'))
    assert.deepEqual(await closedFolders(join(root, 'link', 'file'), account), [join(root, 'closed')])
  })

  it('are open to their owner, whatever the mode says for others', async () => {
    const { uid, gid } = await stat(root)
    assert.deepEqual(await closedFolders(path(), { uid, gid }), [])
  })
})

describe('the account of an engine', () => {
  it('is never root', () => assert.notEqual((engineAccount() ?? { uid: process.getuid?.() }).uid, 0))
})
