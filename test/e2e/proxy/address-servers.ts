/**
 * Servers that show which address an engine would see for a client:
 *
 *   node test/e2e/proxy/address-servers.ts instance|listen
 *
 * `instance`: a server that sends the client's address in a line and then returns what it receives, and MySQL's proxy in front
 * of a similar one. `listen`: the forwarder of `--listen`, which leads to the first.
 */
import { createServer } from 'node:net'
import { acceptClient, type ProxyContext } from '../../../src/engine/mysql/proxy/client-login.ts'
import { packet } from '../../../src/engine/mysql/wire/messages.ts'
import { Forwarder } from '../../../src/gateway/forwarder.ts'

export const INSTANCE = { address: '127.20.0.3', port: 5432 }
export const PROXY = { address: '127.84.0.3', port: 3306 }
export const LISTEN_PORT = 5000

if (import.meta.main && process.argv[2] === 'listen')
  await new Forwarder(() => INSTANCE, { showsClients: true }).listen({ address: '::', port: LISTEN_PORT })
else if (import.meta.main) {
  const server = { host: INSTANCE.address, port: PROXY.port }
  createServer((client) => {
    client.on('error', () => {}).write(`${client.remoteAddress}\n`)
    client.pipe(client)
  }).listen(INSTANCE.port, INSTANCE.address)
  // The proxy passes on an error packet, which begins with 0xff.
  createServer((client) =>
    client.on('error', () => {}).end(packet(0, Buffer.from(`\xff ${client.remoteAddress}\n`, 'latin1'))),
  ).listen(server)
  createServer((client) => void acceptClient(client, { server } as ProxyContext)).listen(PROXY.port, PROXY.address)
}
