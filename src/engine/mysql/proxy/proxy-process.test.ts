import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { createAuthority, issueServer } from '../../../system/crypto/certificates.ts'
import { engineAccount } from '../../../system/process/account.ts'
import { ProxyProcess } from './proxy-process.ts'

it("gives the engine's user no signal that opens the proxy's debugger", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-proxy-'))
  t.after(() => rmSync(folder, { recursive: true }))
  chmodSync(folder, 0o755)
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('tests', validity)
  const { certificate, key } = issueServer(authority, ['127.0.0.1'], validity)
  const address = { host: '127.0.0.1', port: 0 }
  const settings = {
    ...{ listen: address, server: address, certificate, key, authority: authority.certificate },
    ...{ runFolder: folder, transferFolder: folder, reservedDiskBytes: 0, tokens: null, s3Role: null },
  }
  const proxy = new ProxyProcess(settings, engineAccount(), { onChange() {}, onError() {}, onCrashRequest() {} })
  t.after(() => proxy.stop())
  await proxy.ready()
  assert.ok(proxy.isReady)
  const pid = Number(readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8'))
  const handled = /^SigCgt:\s*(\w+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]
  assert.equal((BigInt(`0x${handled}`) >> BigInt(constants.signals.SIGUSR1 - 1)) & 1n, 0n)
})
