/**
 * A client that behaves like a typical application: it resolves the endpoint's name for each connection, verifies the
 * certificate, uses timeouts, and reconnects when its connection is lost.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import type { EndpointType } from '../../../src/gateway/endpoint-name.ts'
import { MASTER } from '../engines/postgres-instance.ts'
import type { RegionHome } from '../region/region-home.ts'

const CONNECT_MS_MAX = 2000

export type EndpointLogin = ReturnType<EndpointNames['login']>

export interface Endpoint {
  readonly name: string
  readonly port: number
  readonly type: EndpointType
}

/** Resolves endpoint names with the region's hosts file, which remains while the region is down. */
export class EndpointNames {
  readonly #home: RegionHome
  readonly #password: string
  readonly endpoints: readonly Endpoint[]

  private constructor(home: RegionHome, password: string, endpoints: readonly Endpoint[]) {
    this.#home = home
    this.#password = password
    this.endpoints = endpoints
  }

  static #hostsFile(home: RegionHome): string {
    return join(home.root, 'hosts')
  }

  /** Must be called before the region starts. @returns the path of the file */
  static makeHostsFile(home: RegionHome): string {
    const path = EndpointNames.#hostsFile(home)
    writeFileSync(path, '127.0.0.1 localhost\n')
    return path
  }

  /** The region must be running. */
  static async of(home: RegionHome, cluster: string): Promise<EndpointNames> {
    const { output } = await home.borealis('cluster', 'password', cluster)
    const { endpoints } = await home.status()
    const ours = endpoints.filter((each) => each.cluster === cluster)
    return new EndpointNames(
      home,
      output.trim(),
      ours.map(({ dnsName, port, type }) => ({ name: dnsName, port, type })),
    )
  }

  the(type: EndpointType): Endpoint {
    const endpoint = this.endpoints.find((each) => each.type === type)
    if (endpoint === undefined) throw new Error(`there is no endpoint of type ${type}`)
    return endpoint
  }

  #resolve(name: string): string {
    for (const line of readFileSync(EndpointNames.#hostsFile(this.#home), 'utf8').split('\n')) {
      const [address = '', ...names] = line.split('#')[0]?.trim().split(/\s+/) ?? []
      if (names.includes(name)) return address
    }
    throw new Error(`${name} does not resolve`)
  }

  /** @param answerMsMax the timeout of each query */
  login({ name, port }: Endpoint, answerMsMax: number) {
    return {
      host: this.#resolve(name),
      port,
      password: this.#password,
      ca: readFileSync(join(this.#home.root, 'authority.crt'), 'utf8'),
      serverName: name,
      connectMsMax: CONNECT_MS_MAX,
      answerMsMax,
    }
  }

  /** Connects to PostgreSQL. */
  async connect(endpoint: Endpoint, answerMsMax: number): Promise<EndpointClient> {
    return EndpointClient.connect(clientConfig(this.login(endpoint, answerMsMax)))
  }
}

export const clientConfig = (login: EndpointLogin): pg.ClientConfig => ({
  host: login.host,
  port: login.port,
  user: MASTER,
  password: login.password,
  database: 'postgres',
  ssl: { ca: login.ca, servername: login.serverName },
  connectionTimeoutMillis: login.connectMsMax,
  query_timeout: login.answerMsMax,
})

export class EndpointClient {
  readonly #client: pg.Client
  readonly #socket: Socket

  private constructor(client: pg.Client, socket: Socket) {
    this.#client = client
    this.#socket = socket
  }

  /** If the connection breaks later, the next query fails with the reason. */
  static async connect(config: pg.ClientConfig): Promise<EndpointClient> {
    const socket = new Socket()
    const client = new pg.Client({ ...config, stream: () => socket })
    client.on('error', () => {})
    const connection = new EndpointClient(client, socket)
    try {
      await client.connect()
      return connection
    } catch (error) {
      connection.drop()
      throw error
    }
  }

  query(text: string, values: unknown[] = []): Promise<pg.QueryResult> {
    return this.#client.query(text, values)
  }

  /** Closes the socket without a message to the server, which may not respond. */
  drop(): void {
    this.#socket.destroy()
  }
}
