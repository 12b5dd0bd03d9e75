import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { until } from '../../test/support/harness/waiting.ts'
import { splice, spliceTcp, spliceToHost } from './splice.ts'

async function socketPair(t: TestContext): Promise<[Socket, Socket]> {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, allowHalfOpen: true })
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
  server.close()
  for (const socket of [near, far]) t.after(() => socket.destroy())
  return [near, far]
}

/** Connects `client` to `a`, and `b` to `server`. */
async function spliced(t: TestContext, join: (a: Socket, b: Socket) => void) {
  const [[client, a], [b, server]] = await Promise.all([socketPair(t), socketPair(t)])
  join(a, b)
  return { client, a, b, server }
}

/** Reads to the end. @returns the text, followed by the code of the error if there is one */
function received(socket: Socket): Promise<string> {
  let text = ''
  socket.on('data', (bytes) => {
    text += bytes
  })
  return once(socket, 'end').then(
    () => text,
    ({ code }) => text + code,
  )
}

for (const [name, join] of Object.entries({ splice, spliceTcp, spliceToHost }))
  describe(name, () => {
    it('passes a half-close on while the other direction continues, and closes after both', async (t) => {
      const { client, a, b, server } = await spliced(t, join)
      client.end('request')
      assert.equal(await received(server), 'request')
      server.end('response')
      assert.equal(await received(client), 'response')
      await until('both are closed', () => a.closed && b.closed)
    })

    it("delivers a server's last bytes to a client that reads late", async (t) => {
      const { client, a, b, server } = await spliced(t, join)
      // More than the kernel's buffers hold, so that the server's last bytes have to wait in this process.
      const backlog = 'x'.repeat(16 << 20)
      a.write(backlog)
      server.end('fatal')
      await once(b, 'end')
      await once(b.destroy(), 'close')
      assert.equal((await received(client)).slice(backlog.length), 'fatal')
      await until('the connection of the client is closed', () => a.closed)
    })

    it('closes a connection if the other one is closed already', async (t) => {
      const { server } = await spliced(t, (a, b) => join(a.destroy(), b))
      assert.equal(await received(server), 'ECONNRESET')
    })
  })

describe('a peer that reads nothing after the other connection has ended', () => {
  for (const [name, join, isKept] of [
    ['splice', splice, false],
    ['spliceTcp', spliceTcp, true],
    ['spliceToHost', spliceToHost, true],
  ] as const)
    it(`is ${isKept ? 'kept' : 'disconnected'} by ${name}`, async (t) => {
      const { a, b, server } = await spliced(t, join)
      a.write(Buffer.alloc(16 << 20))
      server.end('last')
      await once(b, 'end')
      t.mock.timers.enable({ apis: ['setTimeout'] })
      await once(b.destroy(), 'close')
      t.mock.timers.tick(10_000)
      assert.equal(a.destroyed, false)
      t.mock.timers.tick(3_600_000)
      assert.equal(a.destroyed, !isKept)
    })
})

describe('a connection that breaks', () => {
  const cases = [
    ['splice', splice, { client: '', server: '', closed: '' }],
    ['spliceTcp', spliceTcp, { client: 'ECONNRESET', server: 'ECONNRESET', closed: '' }],
    ['spliceToHost', spliceToHost, { client: '', server: 'ECONNRESET', closed: 'ECONNRESET' }],
  ] as const
  for (const [name, join, expected] of cases)
    it(`is passed on by ${name}`, async (t) => {
      const [first, second, third] = await Promise.all([spliced(t, join), spliced(t, join), spliced(t, join)])
      first.client.resetAndDestroy()
      second.server.resetAndDestroy()
      third.b.destroy()
      const [client, server, closed] = await Promise.all([first.server, second.client, third.client].map(received))
      assert.deepEqual({ client, server, closed }, expected)
    })
})
