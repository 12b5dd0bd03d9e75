/** A cluster with the table of `PooledClients`, and the changes that its clients must survive. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import type { CreateDBClusterMessage } from '@aws-sdk/client-rds'
import { SPLIT_TAG } from '../../../src/records/proxies/proxy-tags.ts'
import { MASTER } from '../global/global-database.ts'
import { until } from '../harness/waiting.ts'
import type { NetworkHost } from '../hosts/network.ts'
import { CREATE_ENTRIES, type PooledClients } from './pooled-clients.ts'
import { type Destination, type PooledCluster, SUBNETS, WAIT_MS_MAX } from './pooled-cluster.ts'
import type { Driver, DriverSession, Login } from './pooled-drivers.ts'

export class LedgerCluster {
  readonly cluster: PooledCluster
  readonly #driver: Driver
  readonly #host: NetworkHost | undefined

  /** @param host the machine of its clients; default: this one */
  constructor(cluster: PooledCluster, driver: Driver, host?: NetworkHost) {
    this.cluster = cluster
    this.#driver = driver
    this.#host = host
  }

  async create(readers: number, settings: Partial<CreateDBClusterMessage> = {}): Promise<void> {
    await this.cluster.create(readers, {
      MasterUserPassword: MASTER.password,
      DatabaseName: MASTER.database,
      ...settings,
    })
    using writer = await this.direct()
    for (const statement of CREATE_ENTRIES) await writer.query(statement)
  }

  /** Creates a proxy with the cluster's name, and with an endpoint of each mode. */
  async createProxy(): Promise<void> {
    const { rds, name } = this.cluster
    await this.cluster.createProxy(name)
    const proxy = { DBProxyName: name, VpcSubnetIds: SUBNETS }
    await rds.createDBProxyEndpoint({ ...proxy, DBProxyEndpointName: `${name}-ro`, TargetRole: 'READ_ONLY' })
    await rds.createDBProxyEndpoint({ ...proxy, DBProxyEndpointName: `${name}-split`, Tags: [SPLIT_TAG] })
  }

  #connect({ address, port, dnsName }: Destination, login?: Login): Promise<DriverSession> {
    assert(address !== null, `${dnsName} has no address`)
    const ca = readFileSync(join(this.cluster.home.root, 'authority.crt'), 'utf8')
    const socket = this.#host?.connect(address, port) ?? connect(port, address)
    // Drivers notice that a server has hung up only when the socket closes.
    socket.allowHalfOpen = false
    return this.#driver.connect(socket, dnsName, ca, login)
  }

  async direct(): Promise<DriverSession> {
    return this.#connect(await this.cluster.endpoint('writer'))
  }

  async proxied(mode = 'read-write'): Promise<DriverSession> {
    const { endpoints } = await this.cluster.pool(this.cluster.name)
    return this.#connect(endpoints.find((each) => each.mode === mode) ?? assert.fail(`no ${mode} endpoint`))
  }

  /** Connects to a reader that forwards writes. */
  async forwarding(reader: string, consistency = 'session', login?: Login): Promise<DriverSession> {
    await this.cluster.pool(null)
    const session = await this.#connect(await this.cluster.endpoint('instance', reader), login)
    await session.query(this.#driver.setConsistency(consistency))
    return session
  }

  /** Starts clients on all endpoints of the proxy. */
  async load(ledger: PooledClients): Promise<void> {
    const at = this.#host?.name ?? 'proxy'
    for (const mode of ['read-write', 'split'])
      await ledger.add(`${at}, ${mode}`, () => this.proxied(mode), 'statements', 'transactions')
    await ledger.add(`${at}, read-only`, () => this.proxied('read-only'), 'reads')
  }

  async check(ledger: PooledClients): Promise<void> {
    using writer = await this.direct()
    await ledger.check(writer)
  }

  async instance(role: 'writer' | 'reader') {
    const { home, name } = this.cluster
    const { instances } = await home.status()
    return instances.find((each) => each.cluster === name && each.role === role) ?? assert.fail(`no ${role}`)
  }

  /** Resolves when the API shows no change in progress. */
  async settled(): Promise<void> {
    const { rds, name } = this.cluster
    const isSettled = async (): Promise<boolean> => {
      const { DBClusters = [] } = await rds.describeDBClusters({ DBClusterIdentifier: name })
      const { DBInstances = [] } = await rds.describeDBInstances({
        Filters: [{ Name: 'db-cluster-id', Values: [name] }],
      })
      return DBClusters[0]?.Status === 'available' && DBInstances.every((each) => each.DBInstanceStatus === 'available')
    }
    await until(`${name} is available`, isSettled, WAIT_MS_MAX)
  }

  /** Checks that the promotion of the only reader closes its sessions. @param others more ways to reach the reader */
  async closesReaderSessions(promote: () => Promise<unknown>, ...others: readonly Destination[]): Promise<void> {
    const { rds, name } = this.cluster
    const custom = { DBClusterIdentifier: name, DBClusterEndpointIdentifier: `${name}-reports` }
    await rds.createDBClusterEndpoint({ ...custom, EndpointType: 'READER' })
    const endpoints = [await this.cluster.endpoint('reader'), await this.cluster.endpoint('custom', `${name}-reports`)]
    using opened = new DisposableStack()
    const pinned = opened.use(await this.proxied('read-only'))
    await pinned.query(this.#driver.engine === 'mysql' ? `SELECT GET_LOCK('pin', 0)` : 'SELECT pg_advisory_lock(1)')
    const sessions = new Map([['pinned', pinned]])
    for (const to of [...endpoints, ...others]) {
      const session = await until(`${to.dnsName} listens`, () => this.#connect(to).catch(() => undefined), WAIT_MS_MAX)
      sessions.set(`${to.dnsName} at ${to.address}`, opened.use(session))
    }
    const role = `SELECT ${this.#driver.isReader} AS is_reader`
    for (const session of sessions.values()) assert.deepEqual(await session.query(role), [{ is_reader: 1 }])
    await promote()
    const survivors: string[] = []
    for (const [way, session] of sessions) if (await session.query(role).catch(() => false)) survivors.push(way)
    assert.deepEqual(survivors, [])
  }

  /** Promotes the first reader by name, and waits until the old writer is back. */
  async failOver(): Promise<void> {
    const { rds, name: DBClusterIdentifier } = this.cluster
    const { name } = await this.instance('reader')
    await rds.failoverDBCluster({ DBClusterIdentifier, TargetDBInstanceIdentifier: name })
    await this.settled()
    assert.equal((await this.instance('writer')).name, name)
  }
}
