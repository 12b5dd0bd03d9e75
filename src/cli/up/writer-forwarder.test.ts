import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { it } from 'node:test'
import { clientHosts } from '../../../test/support/region/client-hosts.ts'
import { freePort } from '../../../test/support/storage/process-fleet.ts'
import { forwardFromHost } from './writer-forwarder.ts'

it('--listen on a host follows the latest target and its security groups, without a manager', async (context) => {
  const [host] = clientHosts(context).hosts
  const serve = async (answer: string) => {
    const server = createServer((client) => client.end(answer)).listen(0, '127.0.0.1')
    context.after(() => server.close())
    await once(server, 'listening')
    return { address: '127.0.0.1', port: (server.address() as AddressInfo).port }
  }
  const said: string[] = []
  const port = await freePort()
  const forwarder = await forwardFromHost(host.home, { address: '127.0.0.1', port }, (line) => said.push(line))
  context.after(() => forwarder.close())
  const ask = (localAddress: string) => text(connect({ host: '127.0.0.1', port, localAddress })).catch(() => 'refused')
  assert.equal(await ask('127.0.0.5'), 'refused')
  for (const name of ['first', 'second']) {
    const target = { writer: await serve(name), ranges: ['127.0.0.5/32'], isPrivate: true }
    await host.request('setListenTarget', { target })
    assert.deepEqual([await ask('127.0.0.5'), await ask('127.0.0.6')], [name, 'refused'])
  }
  assert.match(said[0] ?? '', /from 127\.0\.0\.6 was refused/)
})
