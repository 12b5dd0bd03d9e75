/**
 * Connections between processors and their adjudicator, which may be on different hosts. Both ends have certificates of the region
 * with the name of the cluster's volume: the base one for servers, and processors one for clients.
 */
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { connect, createServer, type SecureContext } from 'node:tls'
import type { EngineAddress } from '../engine/interface/database-engine.ts'
import { replicationName } from '../system/crypto/certificates.ts'
import type { Program } from './program.ts'

/** Both ends answer within milliseconds, unless their host is lost or overloaded. */
const HANDSHAKE_MS_MAX = 5000

/** Listens at the address of the base, and passes on the connections of this cluster's processors. */
export async function acceptProcessors(program: Program, accept: (stream: Duplex) => void): Promise<void> {
  const certificates = () => {
    const { credentials, authorityCertificate } = program.settings
    return {
      cert: credentials.certificate,
      key: credentials.key,
      ca: authorityCertificate,
      minVersion: 'TLSv1.3' as const,
    }
  }
  const checks = { requestCert: true, rejectUnauthorized: true, handshakeTimeout: HANDSHAKE_MS_MAX }
  const server = createServer({ ...certificates(), ...checks, noDelay: true }, (socket) => {
    if (socket.getPeerCertificate().subject?.CN === replicationName(program.settings.volume)) accept(socket)
    else socket.destroy()
  })
  server.on('tlsClientError', (_, socket) => socket.destroy())
  program.onChange(() => server.setSecureContext(certificates()))
  await once(server.listen(program.settings.address), 'listening')
}

/** @param secureContext trusts the region's authorities, and has a client certificate for the volume */
export async function connectToBase(
  base: EngineAddress,
  volume: string,
  secureContext: SecureContext,
): Promise<Duplex> {
  const socket = connect({ ...base, secureContext, servername: replicationName(volume), rejectUnauthorized: true })
  socket.on('error', () => {})
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(HANDSHAKE_MS_MAX) })
  } catch (error) {
    socket.destroy()
    throw error
  }
  return socket.setNoDelay()
}

/** Connects a processor to its adjudicator, and ends the connection when the base has moved. */
export class AdjudicatorConnector {
  readonly #program: Program
  #latest: { readonly host: string; readonly stream: Duplex } | undefined

  constructor(program: Program) {
    this.#program = program
    program.onChange(() => this.#endIfMoved())
  }

  get isConnected(): boolean {
    return this.#latest?.stream.destroyed === false
  }

  async connect(): Promise<Duplex> {
    const { base, volume, clientCredentials } = this.#program.settings
    if (base === null) throw new Error('the cluster has no base')
    const stream = await connectToBase(base, volume, this.#program.secureContext(clientCredentials))
    this.#latest = { host: base.host, stream }
    setImmediate(() => this.#endIfMoved())
    return stream
  }

  #endIfMoved(): void {
    if (this.#latest?.host !== this.#program.settings.base?.host)
      this.#latest?.stream.destroy(new Error('the adjudicator has moved'))
  }
}
