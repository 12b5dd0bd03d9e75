/**
 * The server that verifies tokens of IAM for databases (`api/rds-db`). It runs while a cluster needs it. Engines know its port, so it
 * keeps it: those that continue while the region restarts find it again.
 */
import type { DatabaseSync } from 'node:sqlite'
import type { LoginServer } from '../api/rds-db/login-server.ts'
import type { RegionControl } from '../control/region-control.ts'
import { engineNamed } from '../engine/engines.ts'
import { type EndpointNamespace, endpointName } from '../gateway/endpoint-name.ts'
import type { ClusterRecord } from '../records/clusters/cluster-records.ts'
import type { ControlStore } from '../records/clusters/control-store.ts'
import type { Authority } from '../services/certificates/authority.ts'
import { exportRefusedLogin } from '../services/logs/log-exports.ts'
import { messageOf } from '../system/user-error.ts'
import { loginCertificate } from './login-certificate.ts'

export interface IamLoginsOptions {
  readonly store: ControlStore
  readonly authority: Authority
  readonly names: EndpointNamespace
  readonly control: () => RegionControl
  readonly say: (line: string) => void
}

function recordedPort(database: DatabaseSync): number {
  database.exec(
    'CREATE TABLE IF NOT EXISTS login_server (only INTEGER PRIMARY KEY CHECK (only = 1), port INTEGER NOT NULL) STRICT',
  )
  return Number(database.prepare('SELECT port FROM login_server').get()?.port ?? 0)
}

const recordPort = (database: DatabaseSync, port: number): unknown =>
  database.prepare('INSERT INTO login_server VALUES (1, ?1) ON CONFLICT (only) DO UPDATE SET port = ?1').run(port)

/** Names and addresses for which tokens of a cluster are made. */
function hostsOf(
  store: ControlStore,
  { name, readerAddress, engine }: ClusterRecord,
  space: EndpointNamespace,
): Set<string> {
  const custom = store.endpointsOf(name)
  const instances = store.instancesOf(name)
  const { proxy } = engineNamed(engine)
  return new Set([
    endpointName('writer', name, space),
    endpointName('reader', name, space),
    readerAddress,
    ...custom.flatMap((each) => [endpointName('custom', each.name, space), each.address]),
    ...instances.flatMap((each) => [endpointName('instance', each.name, space), each.address]),
    ...(proxy === undefined ? [] : instances.map((each) => proxy.address(each.address))),
  ])
}

export class IamLogins {
  readonly #options: IamLoginsOptions
  #server: Promise<LoginServer> | undefined

  constructor(options: IamLoginsOptions) {
    this.#options = options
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

  /** Resumes the login server for engines that have continued to run. Call this when the region starts. */
  resume(): void {
    this.#resume().catch((error: unknown) => this.#options.say(`logins with IAM are not possible: ${messageOf(error)}`))
  }

  async #resume(): Promise<void> {
    const { store, control } = this.#options
    const clusters = store.clusters().filter(({ settings }) => settings.iamAuthentication)
    if (clusters.length === 0) return
    const before = recordedPort(store.database)
    if ((await this.port()) !== before) for (const { name } of clusters) await control().reconfigureInstances(name)
  }

  async #start(): Promise<LoginServer> {
    const { store, authority, names, control, say } = this.#options
    const [{ LoginServer }, { refusalOfLogin }] = await Promise.all([
      import('../api/rds-db/login-server.ts'),
      import('../api/rds-db/login-token.ts'),
    ])
    const server = await LoginServer.start({
      port: recordedPort(store.database),
      certificate: loginCertificate(authority),
      check: async (login) => {
        const cluster = store.clusterById(login.cluster)
        if (cluster === undefined) return 'there is no such cluster'
        const reason = await refusalOfLogin(
          control().accounts.of(cluster.account).plane,
          login,
          hostsOf(store, cluster, names),
          Date.now(),
        )
        if (reason !== undefined) this.#logRefusal(cluster, login.user, reason)
        return reason
      },
      log: say,
    })
    recordPort(store.database, server.port)
    return server
  }

  /** A login is answered all the same when the disk is full. */
  #logRefusal(cluster: ClusterRecord, user: string, reason: string): void {
    const { control, say } = this.#options
    try {
      exportRefusedLogin(control().accounts.of(cluster.account).logGroups, cluster, { user, reason }, Date.now())
    } catch (error) {
      say(`a refused login to ${cluster.name} is not logged: ${messageOf(error)}`)
    }
  }

  async stop(): Promise<void> {
    await (await this.#server)?.stop()
  }
}
