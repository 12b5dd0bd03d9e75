import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { after, describe, it } from 'node:test'
import { createHome, homeAt } from '../../host/home/home.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { ask, askOver, type Handlers, NotRunning, serveCommands } from './control-socket.ts'

const root = mkdtempSync(join(tmpdir(), 'borealis-commands-'))
const home = homeAt(root)
createHome(home)
after(() => rmSync(root, { recursive: true }))

const handlers = {
  ready: async () => ['nothing is missing'],
  patch: async ({ name }, say) => {
    say(`patching ${name}`)
    throw new Error(`there is no ${name}`)
  },
} as Partial<Handlers> as Handlers

async function close(server: Server): Promise<void> {
  server.close()
  await once(server, 'close')
}

describe('commands to the region', () => {
  it('fail if this side gives the connection up, as after a takeover', { timeout: 10_000 }, async () => {
    for (const isEarly of [false, true]) {
      const stream = new Duplex({ read() {}, write() {} })
      if (isEarly) await once(stream.destroy(), 'close')
      const response = askOver(stream, 'ready', {}, assert.fail, 'it was lost')
      stream.destroy()
      await assert.rejects(response, /it was lost/)
    }
  })

  it('are answered, after messages for the user', async () => {
    await assert.rejects(ask(home, 'ready', {}), NotRunning)
    const server = await serveCommands(home, handlers)
    assert.equal(statSync(home.socket).mode & 0o777, 0o600)
    assert.deepEqual(await ask(home, 'ready', {}), ['nothing is missing'])
    const said: string[] = []
    const refused = ask(home, 'patch', { name: 'x' }, (line) => said.push(line))
    await assert.rejects(refused, /there is no x/)
    assert.deepEqual(said, ['patching x'])
    await assert.rejects(
      ask(home, 'constructor' as never, {} as never),
      /does not know the command constructor, .* upgrade all hosts$/,
    )
    await close(server)
  })

  it('find no region when it ends before it answers', async () => {
    // With an unread command, as from a process that is ending: the kernel resets such connections.
    const server = createServer({ pauseOnConnect: true }, (socket) => setTimeout(() => socket.destroy(), 20))
    await once(server.listen(home.socket), 'listening')
    await assert.rejects(ask(home, 'ready', {}), NotRunning)
    await close(server)
  })

  it('are refused when they are too long', async () => {
    const server = await serveCommands(home, handlers)
    const socket = connectLocally(home.socket)
    socket.on('error', () => {})
    const closed = new Promise((resolve) => socket.once('close', resolve))
    socket.resume().write('x'.repeat(20_000))
    await closed
    await close(server)
  })

  it('reach the new region while the old one is ending', async () => {
    const last = await serveCommands(home, handlers)
    const next = await serveCommands(home, handlers)
    await close(last)
    assert.deepEqual(await ask(home, 'ready', {}), ['nothing is missing'])
    await close(next)
    assert(!existsSync(home.socket))
  })
})
