import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { ConfinedSocket } from './confined-socket.ts'

describe('a confined socket', () => {
  it('connects to a socket, but not through a link', async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'borealis-confined-'))
    const at = (name: string): string => join(root.path, name)
    await using server = createServer((client) => client.end('answer')).listen(at('socket'))
    await once(server, 'listening')
    symlinkSync(at('socket'), at('link'))
    const answerOf = (name: string) => text(new ConfinedSocket().connect(at(name)))
    assert.equal(await answerOf('socket'), 'answer')
    await assert.rejects(answerOf('link'), /must be a socket/)
    await assert.rejects(answerOf('none'), { code: 'ENOENT' })
  })
})
