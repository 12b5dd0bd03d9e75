import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { createAuthority, issueServer } from '../../../system/crypto/certificates.ts'
import { newScramble } from '../wire/authentication.ts'
import { encodeGreeting, encodeLogin } from '../wire/handshake.ts'
import { CAPABILITY, packet } from '../wire/messages.ts'
import { acceptClient, type ProxyContext } from './client-login.ts'

const host = '127.0.0.1'

it('disconnects a TLS client whose server is gone after its greeting', { timeout: 60_000 }, async (t) => {
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('tests', validity)
  const { certificate, key } = issueServer(authority, [host], validity)
  const server = createServer((socket) => socket.end(packet(0, encodeGreeting('8.4.0', newScramble()))))
  const proxy = createServer({ pauseOnConnect: true })
  for (const listener of [server, proxy]) {
    await once(listener.listen(0, host), 'listening')
    t.after(() => listener.close())
  }
  const client = connect((proxy.address() as AddressInfo).port, host)
  t.after(() => client.destroy())
  const [accepted] = await once(proxy, 'connection')
  t.after(() => accepted.destroy())
  const result = acceptClient(accepted, {
    server: { host, port: (server.address() as AddressInfo).port },
    certificate: createSecureContext({ cert: certificate, key }),
    authority: createSecureContext({ ca: authority.certificate }),
    s3: {},
  } as ProxyContext)
  await once(client, 'data')
  await pause(50)
  const login = encodeLogin('jane')
  login.writeUInt32LE(login.readUInt32LE(0) | CAPABILITY.tls)
  client.write(packet(1, login.subarray(0, 32)))
  const secure = connectTls({ socket: client, host, ca: authority.certificate }).on('error', () => {})
  secure.write(packet(2, login))
  assert.deepEqual([(await result) === undefined, accepted.destroyed], [true, true])
})

it("leaves the server's connection to the session when the client closes", { timeout: 60_000 }, async (t) => {
  const server = createServer((socket) => socket.resume().write(packet(0, encodeGreeting('8.4.0', newScramble()))))
  const proxy = createServer({ pauseOnConnect: true })
  for (const listener of [server, proxy]) {
    await once(listener.listen(0, host), 'listening')
    t.after(() => listener.close())
  }
  const client = connect((proxy.address() as AddressInfo).port, host).on('error', () => {})
  t.after(() => client.destroy())
  client.write(packet(1, encodeLogin('jane')))
  const [accepted] = await once(proxy, 'connection')
  const context = { server: { host, port: (server.address() as AddressInfo).port }, s3: {} } as ProxyContext
  const login = await acceptClient(accepted, context)
  t.after(() => login?.server.destroy())
  await once(accepted.destroy(), 'close')
  assert.equal(login?.server.writable, true)
})
