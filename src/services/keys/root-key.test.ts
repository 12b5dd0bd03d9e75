import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { configuredRootKey, RootKeyCommand, RootKeyFile } from './root-key.ts'

const folder = mkdtempSync(join(tmpdir(), 'borealis-root-key-'))
after(() => rmSync(folder, { recursive: true }))

describe('the root key', () => {
  it('is created once, in a file that only its owner can read', async () => {
    const path = join(folder, 'new', 'root.key')
    const file = new RootKeyFile(path)
    file.create()
    const key = await file.read()
    assert.equal(key.length, 32)
    assert.equal(statSync(path).mode & 0o777, 0o600)
    new RootKeyFile(path).create()
    assert.deepEqual(await file.read(), key)
  })

  it('comes from a command', async () => {
    const command = new RootKeyCommand(`echo run >> ${folder}/runs; head -c 32 /dev/zero | base64`)
    const [one, two] = await Promise.all([command.read(), command.read()])
    assert.deepEqual([one, two], [Buffer.alloc(32), Buffer.alloc(32)])
    one?.fill(1)
    assert.deepEqual(await command.read(), Buffer.alloc(32))
    assert.equal(readFileSync(join(folder, 'runs'), 'utf8'), 'run\n')
  })

  it('is unavailable when the file is missing or damaged, or the command fails; the next use tries again', async () => {
    const path = join(folder, 'later.key')
    const file = new RootKeyFile(path)
    await assert.rejects(file.read(), { code: 'KeyUnavailableException', message: /ENOENT/ })
    writeFileSync(path, 'secret')
    await assert.rejects(file.read(), (error: Error) => /32 bytes/.test(error.message) && !/secret/.test(error.message))
    const command = new RootKeyCommand(`test -f ${folder}/ready && head -c 32 /dev/zero | base64`)
    await assert.rejects(command.read(), { code: 'KeyUnavailableException', message: /failed \(1\)/ })
    writeFileSync(join(folder, 'ready'), '')
    assert.equal((await command.read()).length, 32)
  })

  it('has one source', () => {
    const both = { BOREALIS_ROOT_KEY: '/a', BOREALIS_ROOT_KEY_COMMAND: 'b' }
    assert.throws(() => configuredRootKey('/x', both), /cannot both be set/)
    assert.throws(() => configuredRootKey('/x', { BOREALIS_ROOT_KEY: 'a' }), /absolute path/)
    assert.ok(configuredRootKey('/x', { BOREALIS_ROOT_KEY_COMMAND: 'b' }) instanceof RootKeyCommand)
    assert.ok(configuredRootKey('/x', {}) instanceof RootKeyFile)
  })
})
