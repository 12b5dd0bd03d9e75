/**
 * Listens where the engines of this host have IAM tokens verified, and forwards their connections to the active manager. TLS is
 * between engine and manager.
 */

import type { Socket } from 'node:net'
import { LOGIN_ANSWER_SECONDS_MAX, LOGIN_SERVER_HOST } from '../../engine/logins/login-server-address.ts'
import { Listener } from '../../ipc/listener.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { splice } from '../../ipc/splice.ts'
import type { Home } from '../home/home.ts'
import type { LoginRoute } from '../interface/client-operations.ts'
import { readCredentials, readMembership } from '../peers/membership.ts'
import { serviceSocket } from '../peers/peer-protocol.ts'

/** Any program of the machine can connect, and each connection costs a TLS handshake. */
const CONNECTIONS_MAX = 500

async function connectToManager(home: Home, manager: string): Promise<Socket> {
  const { self, machines = [] } = readMembership(home) ?? {}
  if (manager === self) return connectLocally(serviceSocket(home, 'logins'))
  const machine = machines.find(({ name }) => name === manager)
  if (machine === undefined) throw new Error(`there is no host ${manager}`)
  // TLS takes memory, and most agents never need it.
  const { connectToPeer } = await import('../peers/peer-connection.ts')
  return connectToPeer(readCredentials(home), machine, 'logins')
}

export class LoginForwarder {
  readonly #home: Home
  readonly #say: (line: string) => void
  readonly #engines = new Set<Socket>()
  #listener: Listener | undefined
  #manager = ''

  constructor(home: Home, say: (line: string) => void) {
    this.#home = home
    this.#say = say
  }

  configure({ port, manager }: LoginRoute): void {
    this.#manager = manager
    if (this.#listener?.address.port === port) return
    this.#listener?.close()
    const listener: Listener = new Listener(
      { address: LOGIN_SERVER_HOST, port },
      (engine) => void this.#forward(engine),
      {
        connectionsMax: CONNECTIONS_MAX,
        onChange: () => {
          if (listener.problem !== null) this.#say(`logins with IAM are not possible: ${listener.problem}`)
        },
      },
    )
    this.#listener = listener
  }

  /** The engine refuses the login when its connection ends without an answer, and logs that. */
  async #forward(engine: Socket): Promise<void> {
    const end = (): void => void engine.destroy()
    engine.on('error', end)
    this.#engines.add(engine)
    const late = setTimeout(end, LOGIN_ANSWER_SECONDS_MAX * 1000)
    engine.once('close', () => {
      clearTimeout(late)
      this.#engines.delete(engine)
    })
    const manager = await connectToManager(this.#home, this.#manager).catch(end)
    if (manager !== undefined) splice(engine, manager)
  }

  close(): void {
    this.#listener?.close()
    this.#listener = undefined
    for (const engine of this.#engines) engine.destroy()
  }
}
