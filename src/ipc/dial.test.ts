import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { it } from 'node:test'
import { connectFor, dial, isLocalClient, whenConnected } from './dial.ts'

it('a server sees the address of a local client, and never takes another client for a local one', async (t) => {
  const server = createServer((client) => client.end(`${client.remoteAddress}`)).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const target = { address: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const local = [dial(target), dial(target, '127.0.0.5')]
  const others = [dial(target, '2001:db8::102'), connectFor('127.0.0.1', target.address, target.port)]
  const seen = await Promise.all([...local, ...others].map((socket) => text(socket)))
  assert.deepEqual(seen, ['127.0.0.1', '127.0.0.5', '127.22.1.2', '127.22.0.1'])
  assert.deepEqual(seen.map(isLocalClient), [true, true, false, false])

  const socket = dial(target)
  assert.equal(await whenConnected(socket), socket)
  await text(socket)
  const abandoned = dial(target)
  assert.equal(await whenConnected(abandoned.destroy()), undefined)
})
