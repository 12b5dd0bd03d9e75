/**
 * The server at which engines ask whether a token of IAM is valid (`api/rds-db`). It runs while a cluster needs it. Engines know
 * its port, so it keeps it: those that continue while the region restarts find it again.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { CheckLogin, LoginServer } from '../api/rds-db/login-server.ts'
import type { Authority } from '../services/certificates/authority.ts'
import { loginCertificate } from './login-certificate.ts'

export interface LoginListenerOptions {
  readonly database: DatabaseSync
  readonly authority: Authority
  readonly say: (line: string) => void
}

export class LoginListener {
  readonly #options: LoginListenerOptions
  #server: Promise<LoginServer> | undefined
  #check: CheckLogin = async () => 'the region is starting'

  constructor(options: LoginListenerOptions) {
    this.#options = options
  }

  /** Sets the function that decides on logins. All are refused before. */
  onLogin(check: CheckLogin): void {
    this.#check = check
  }

  /** The port that engines were given last; 0 if none was. */
  recordedPort(): number {
    const { database } = this.#options
    database.exec(
      'CREATE TABLE IF NOT EXISTS login_server (only INTEGER PRIMARY KEY CHECK (only = 1), port INTEGER NOT NULL) STRICT',
    )
    return Number(database.prepare('SELECT port FROM login_server').get()?.port ?? 0)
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

  async #start(): Promise<LoginServer> {
    const { database, authority, say } = this.#options
    const { LoginServer } = await import('../api/rds-db/login-server.ts')
    const server = await LoginServer.start({
      port: this.recordedPort(),
      certificate: loginCertificate(authority),
      check: (login) => this.#check(login),
      log: say,
    })
    database
      .prepare('INSERT INTO login_server VALUES (1, ?1) ON CONFLICT (only) DO UPDATE SET port = ?1')
      .run(server.port)
    return server
  }

  async stop(): Promise<void> {
    await (await this.#server)?.stop()
  }
}
