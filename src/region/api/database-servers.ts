/** Finds the servers to which the Data API connects. Addresses of instances are the same on every host (docs/spec/relay.md). */
import { timingSafeEqual } from 'node:crypto'
import type { DatabaseAccess, DatabaseLogin, DatabaseServer } from '../../api/calls/database-access.ts'
import type { EndpointPublisher } from '../../cluster/reconcile/endpoint-publisher.ts'
import type { RegionControl } from '../../control/region-control.ts'
import { type Home, logFile } from '../../host/home/home.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { requireFeature } from '../../records/clusters/kind-features.ts'
import { requireSecret } from '../../records/sealing/secret-texts.ts'
import type { Authority } from '../../services/certificates/authority.ts'
import { UserError } from '../../system/user-error.ts'
import type { PastServer, PastServers } from '../history/past-servers.ts'

/** A server of an earlier time stays this long after its last statement, as the next one usually follows. */
const EARLIER_IDLE_MS = 30_000
/** The others of `PastServers` are left for commands. */
const EARLIER_MAX = 4

interface EarlierState {
  readonly server: Promise<PastServer>
  readonly removal: AbortController
  calls: number
  expiry?: NodeJS.Timeout
}

export interface DatabaseServersOptions {
  readonly home: Home
  readonly control: RegionControl
  readonly endpoints: EndpointPublisher
  readonly past: PastServers
  readonly authority: Authority
  /** @see RegionOptions.databases */
  readonly databases: string | undefined
}

function isMaster({ masterUser, masterPassword }: ClusterRecord, { user, password }: DatabaseLogin): boolean {
  const [given, expected] = [Buffer.from(password), Buffer.from(requireSecret(masterPassword))]
  return user === masterUser && given.length === expected.length && timingSafeEqual(given, expected)
}

export class DatabaseServers implements DatabaseAccess {
  readonly stopped: AbortSignal
  readonly logFile: string
  readonly #options: DatabaseServersOptions
  readonly #earlier = new Map<string, EarlierState>()

  constructor(options: DatabaseServersOptions, stopped: AbortSignal) {
    this.#options = options
    this.stopped = stopped
    this.logFile = logFile(options.home, 'data-api')
  }

  findWriter(name: string): DatabaseServer | 'resuming' | 'unavailable' {
    const { control, endpoints, authority } = this.#options
    const cluster = control.store.cluster(name)
    if (cluster === undefined) return 'unavailable'
    if (control.resumeCluster(name, 'the Data API was called')) return 'resuming'
    // A reader answers for a secondary, and refuses writes itself.
    const reader = cluster.secondary && control.store.instancesOf(name).find((each) => control.isAvailable(each))
    const writer = cluster.writer === null ? reader : control.store.instance(cluster.writer)
    // The endpoint may lead through a proxy or the gateway.
    const endpoint = endpoints
      .endpointsOf(name)
      .find((each) => (reader ? each.type === 'instance' && each.name === reader.name : each.type === 'writer'))
    const [host] = endpoint?.addresses ?? []
    if (writer === undefined || host === undefined || !control.isAvailable(writer)) return 'unavailable'
    return {
      id: `${writer.resourceId} ${writer.run}`,
      host,
      port: cluster.settings.port,
      authority: authority.certificate,
    }
  }

  async openEarlier(name: string, timeMs: number, login: DatabaseLogin, done: AbortSignal): Promise<DatabaseServer> {
    const { control, authority, databases } = this.#options
    const cluster = control.store.cluster(name)
    if (cluster === undefined) throw new UserError(`there is no cluster ${name}`)
    requireFeature(cluster, 'clones', databases)
    done.throwIfAborted()
    const key = `${cluster.resourceId} ${timeMs}`
    const state = this.#earlier.get(key) ?? this.#start(key, cluster, timeMs)
    clearTimeout(state.expiry)
    state.calls++
    done.addEventListener('abort', () => {
      if (--state.calls === 0) state.expiry = setTimeout(() => this.#remove(key, state), EARLIER_IDLE_MS).unref()
    })
    const { host: folder, address, port } = await state.server
    // Only the socket lets the master user in with today's password. It trusts this process, so no other user may get there.
    return { id: folder, host: isMaster(cluster, login) ? folder : address, port, authority: authority.certificate }
  }

  #start(key: string, cluster: ClusterRecord, timeMs: number): EarlierState {
    if (this.#earlier.size >= EARLIER_MAX) {
      const unused = this.#earlier.entries().find(([, { calls }]) => calls === 0)
      if (unused === undefined) throw new UserError(`${EARLIER_MAX} other times are being read: try again`)
      this.#remove(...unused)
    }
    const removal = new AbortController()
    const server = this.#options.past.open(cluster, { timeMs }, removal.signal)
    const state: EarlierState = { server, removal, calls: 0 }
    this.#earlier.set(key, state)
    server.catch(() => this.#remove(key, state))
    return state
  }

  #remove(key: string, state: EarlierState): void {
    if (this.#earlier.get(key) === state) this.#earlier.delete(key)
    clearTimeout(state.expiry)
    state.removal.abort()
  }
}
