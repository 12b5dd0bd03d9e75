/**
 * The server at which engines ask whether a token of IAM is valid (`api/rds-db`). It runs while a cluster needs it. Engines know
 * its port, so it keeps it: those that continue while the region restarts find it again. With several hosts, the agent
 * of each listens on that port, and forwards connections to the active manager.
 */

import { randomInt } from 'node:crypto'
import type { DatabaseSync } from 'node:sqlite'
import type { CheckLogin, LoginServer } from '../../api/rds-db/login-server.ts'
import { Broadcast } from '../../host/broadcast.ts'
import type { Home } from '../../host/home/home.ts'
import type { Machines } from '../../host/machines.ts'
import { readMembership } from '../../host/peers/membership.ts'
import { serviceSocket } from '../../host/peers/peer-protocol.ts'
import { readLoginPort, saveLoginPort } from '../../records/machines/login-port.ts'
import type { Authority } from '../../services/certificates/authority.ts'
import { loginCertificate } from './login-certificate.ts'

export interface LoginListenerOptions {
  readonly home: Home
  readonly machines: Machines
  readonly database: DatabaseSync
  readonly authority: Authority
  readonly say: (line: string) => void
}

/** The port must be free on hosts that join later, too. Linux gives the ports from 32768 on to any program. */
const SHARED_PORTS = [20_000, 30_000] as const

interface Listening {
  readonly server: LoginServer
  readonly port: number
}

export class LoginListener {
  readonly #options: LoginListenerOptions
  readonly #routes: Broadcast<'forwardLogins'>
  #server: Promise<Listening> | undefined
  #check: CheckLogin = async () => 'the region is starting'

  constructor(options: LoginListenerOptions) {
    this.#options = options
    this.#routes = new Broadcast({ machines: options.machines, operation: 'forwardLogins', say: options.say })
  }

  /** Sets the function that decides on logins. All are refused before. */
  onLogin(check: CheckLogin): void {
    this.#check = check
  }

  /** The port that engines were given last; 0 if none was. */
  recordedPort(): number {
    return readLoginPort(this.#options.database)
  }

  /** Starts the server if it does not run. */
  async port(): Promise<number> {
    this.#server ??= this.#start().catch((error: unknown) => {
      // The next request tries again.
      this.#server = undefined
      throw error
    })
    return (await this.#server).port
  }

  async #start(): Promise<Listening> {
    const { home, machines, database, authority, say } = this.#options
    const { LoginServer } = await import('../../api/rds-db/login-server.ts')
    const check: CheckLogin = (login) => this.#check(login)
    const options = { certificate: loginCertificate(authority), check, log: say }
    const isSingle = readMembership(home) === undefined
    const before = this.recordedPort()
    const server = isSingle
      ? await LoginServer.start({ ...options, port: before })
      : await LoginServer.startAt(serviceSocket(home, 'logins'), options)
    const port = isSingle ? server.port : before || randomInt(...SHARED_PORTS)
    saveLoginPort(database, port)
    // Starts of instances wait for the port, and must not wait for a host that is about to become silent.
    if (!isSingle) void this.#routes.send({ port, manager: machines.self })
    return { server, port }
  }

  async stop(): Promise<void> {
    this.#routes.stop()
    await (await this.#server)?.server.stop()
  }
}
