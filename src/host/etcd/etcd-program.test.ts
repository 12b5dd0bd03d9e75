import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { installCurrentEtcd, installEtcd } from './etcd-program.ts'

describe('the program etcd', () => {
  const root = mkdtempSync(join(tmpdir(), 'borealis-etcd-program-'))
  after(() => rmSync(root, { recursive: true, force: true }))

  function programOf(version: string): string {
    const path = join(root, version, 'etcd')
    mkdirSync(join(root, version))
    writeFileSync(path, `#!/bin/sh\necho "etcd Version: ${version}"\n`, { mode: 0o755 })
    return path
  }
  const [old, recent, named] = ['3.3.25', '3.10.0', '3.4.0'].map(programOf)
  const PATH = ['missing', '3.3.25', '3.10.0'].map((folder) => join(root, folder)).join(':')

  it('is the first on the PATH that is recent enough', async () => {
    assert.equal((await installEtcd(root, { PATH })).path, recent)
  })

  it('is the one that the setting names, or none', async () => {
    assert.deepEqual(await installEtcd(root, { PATH, BOREALIS_ETCD: named }), { path: named, version: '3.4.0' })
    for (const wrong of [old, root, join(root, 'missing')])
      await assert.rejects(installEtcd(root, { PATH, BOREALIS_ETCD: wrong }), /path of etcd 3.4 or later/)
  })

  it('may corrupt data only on a host that has a member already', async () => {
    const environment = { BOREALIS_ETCD: programOf('3.5.2') }
    assert.equal((await installEtcd(root, environment)).version, '3.5.2')
    await assert.rejects(installCurrentEtcd(root, environment), /3\.5\.2, which can corrupt its data/)
  })
})
