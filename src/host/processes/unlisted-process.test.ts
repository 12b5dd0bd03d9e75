import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { serveControl } from '../../ipc/control-socket.ts'
import { identify } from '../../system/process/process-identity.ts'
import { endListener, findListener } from './unlisted-process.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-unlisted-'))
after(() => rmSync(folder, { recursive: true }))

describe('a process that is not listed', () => {
  it('is identified by the first line that it sends on its socket', async () => {
    const path = join(folder, 'instance.sock')
    const server = await serveControl(
      path,
      () => {},
      () => ({ pid: process.pid }),
    )
    assert.deepEqual(await findListener(path), identify(process.pid))
    await server.close()
  })

  it('is not found when no process listens, or when it does not identify itself', async () => {
    const left = join(folder, 'left.sock')
    writeFileSync(left, '')
    for (const path of [left, join(folder, 'none.sock')]) assert.equal(await endListener(path, 100), 0)
    for (const said of ['', 'good day\n', '{"pid":"1"}\n', '[1]\n']) {
      const other = join(folder, 'other.sock')
      const server = createServer((socket) => socket.write(said)).listen(other)
      assert.equal(await findListener(other), undefined, said)
      await new Promise((resolve) => server.close(resolve))
    }
  })
})
