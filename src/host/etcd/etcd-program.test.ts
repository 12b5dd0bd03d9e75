import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { downloadEtcd, findEtcd, installCurrentEtcd, installEtcd } from './etcd-program.ts'
import { archivedEtcd } from './etcd-sources.ts'
import { memberProblem } from './etcd-versions.ts'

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

  it("is downloaded from the first of its makers' archives that fits the region and has the right hash", async () => {
    programOf('3.5.33')
    const archive = execFileSync('tar', ['-cz', '-C', root, '3.5.33'])
    const requested: unknown[] = []
    await using server = createServer(({ url }, response) => {
      requested.push(url)
      response.writeHead(url === '/moved' ? 302 : 200, { location: '/file' }).end(archive)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const source = (version: string, path: string, sha256 = hash('sha256', archive)) =>
      archivedEtcd(version, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, sha256 })
    const home = join(root, 'home')
    const fits = (version: string) => memberProblem(version, ['3.4.23'])

    await assert.rejects(downloadEtcd(home, fits, [source('3.5.33', '/file', 'other')]), /expected SHA-256/)
    assert.equal(await findEtcd(home, {}), undefined)
    await downloadEtcd(home, fits, [source('3.6.14', '/too-new'), source('3.5.33', '/moved')])
    assert.equal((await findEtcd(home, {}))?.version, '3.5.33')
    assert.deepEqual(requested, ['/file', '/moved', '/file'])
  })

  it('may corrupt data only on a host that has a member already', async () => {
    const environment = { BOREALIS_ETCD: programOf('3.5.2') }
    assert.equal((await installEtcd(root, environment)).version, '3.5.2')
    await assert.rejects(installCurrentEtcd(root, environment), /3\.5\.2, which can corrupt its data/)
  })
})
