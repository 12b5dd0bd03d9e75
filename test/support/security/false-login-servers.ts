/** Programs that have taken the port of the region's login server, and would allow every login. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { createSecureContext, TLSSocket } from 'node:tls'
import { bindResponse, ResultCode, startTlsResponse } from '../../../src/api/rds-db/ldap-message.ts'
import { LOGIN_SERVER_HOST } from '../../../src/engine/logins/login-server-address.ts'
import { type Certified, createAuthority, issueServer } from '../../../src/system/crypto/certificates.ts'
import { TESTS_ALL } from '../harness/cases.ts'

const DAY_MS = 86_400_000
const validity = { nowMs: Date.now(), days: 1 }
export const otherAuthority = createAuthority('Borealis tests', validity)

export interface FalseServer {
  readonly name: string
  /** Answers the first message. @returns the connection for the next one */
  readonly begin: (socket: Socket) => Socket
}

const withTls = (name: string, { certificate: cert, key }: Certified): FalseServer => ({
  name,
  begin(socket) {
    socket.write(startTlsResponse(1))
    return new TLSSocket(socket, { isServer: true, secureContext: createSecureContext({ cert, key }) })
  },
})

/** @param authority the one that engines trust */
export const falseServers = (authority: Certified): readonly FalseServer[] => [
  { name: 'a server without TLS', begin: (socket) => socket.end(bindResponse(1, ResultCode.success, '')) },
  withTls('a certificate of another authority', issueServer(otherAuthority, [LOGIN_SERVER_HOST], validity)),
  withTls('the certificate of an instance', issueServer(authority, ['127.20.0.2', 'localhost', '127.0.0.1'], validity)),
  withTls(
    'an expired certificate',
    issueServer(authority, [LOGIN_SERVER_HOST], { nowMs: Date.now() - 2 * DAY_MS, days: 1 }),
  ),
  // It takes as long as a login waits.
  ...(TESTS_ALL ? [{ name: 'a server that never answers', begin: (socket: Socket) => socket }] : []),
]

/** Calls `use` while the server listens. @returns everything that it could read */
export async function withFalseServer({ begin }: FalseServer, port: number, use: () => Promise<void>): Promise<string> {
  let received = ''
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', (first: Buffer) => {
      received += first.toString('latin1')
      const next = begin(socket).on('error', () => socket.destroy())
      next.on('data', (bytes: Buffer) => {
        received += bytes.toString('latin1')
        next.end(bindResponse(2, ResultCode.success, ''))
      })
    })
  })
  await once(server.listen(port, LOGIN_SERVER_HOST), 'listening')
  try {
    await use()
  } finally {
    await new Promise((resolve) => server.close(resolve))
  }
  assert.notEqual(received, '', 'nobody has asked the server')
  return received
}
