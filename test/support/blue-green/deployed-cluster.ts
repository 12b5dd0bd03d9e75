/** A cluster of a running region, with ledgers and a blue/green deployment. */

import assert from 'node:assert/strict'
import type { CreateBlueGreenDeploymentRequest, CreateDBClusterMessage } from '@aws-sdk/client-rds'
import { homeAt } from '../../../src/host/home/home.ts'
import type { DeploymentDescription } from '../../../src/jobs/blue-green/deployment-description.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import { Ledger } from '../../robustness/ledger.ts'
import { until } from '../harness/waiting.ts'
import type { NetworkHost } from '../hosts/network.ts'
import { LedgerCluster } from '../pool/ledger-cluster.ts'
import { PooledCluster } from '../pool/pooled-cluster.ts'
import type { Driver, DriverSession } from '../pool/pooled-drivers.ts'
import type { RegionHome } from '../region/region-home.ts'
import { createLogicalGroup } from './logical-group.ts'

export const SMALL_REGION = ['--no-demo', '--copies', '1']
export const UPGRADES = { postgres: { from: '17', to: '18' }, mysql: { from: '8.0', to: '8.4' } } as const

/** Covers a major upgrade on a busy machine. */
export const STAGE_MS_MAX = 400_000

/** A sequence that was not carried over causes a duplicate key. */
export const CREATE_ORDERS = 'CREATE TABLE orders (id serial PRIMARY KEY, entry int)'
export const ORDERS = { table: 'orders', column: 'entry', pauseMs: 30 }

export type OrdersLedger = Ledger<'production' | 'standby'>

const LEFTOVERS = {
  postgres: `SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical'
    UNION ALL SELECT pubname::text FROM pg_publication UNION ALL SELECT subname::text FROM pg_subscription
    UNION ALL SELECT rolname::text FROM pg_roles WHERE rolname LIKE 'rdsmigration%' AND rolcanlogin`,
  mysql: `SELECT user FROM mysql.user WHERE user LIKE 'rdsmigration%'
    UNION ALL SELECT channel_name FROM performance_schema.replication_connection_configuration WHERE user LIKE 'rdsmigration%'`,
}

export class DeployedCluster extends LedgerCluster {
  readonly #driver: Driver
  readonly #host: NetworkHost | undefined

  constructor(cluster: PooledCluster, driver: Driver, host?: NetworkHost) {
    super(cluster, driver, host)
    this.#driver = driver
    this.#host = host
  }

  static async in(home: RegionHome, driver: Driver, name = 'shop'): Promise<DeployedCluster> {
    return new DeployedCluster(await PooledCluster.in(home, name, driver.engine), driver)
  }

  /** Creates it with default parameters, unless the settings name a group. */
  override async create(readers: number, settings: Partial<CreateDBClusterMessage> = {}): Promise<void> {
    await super.create(readers, { EngineVersion: UPGRADES[this.#driver.engine].from, ...settings })
    await this.query(CREATE_ORDERS)
    if (this.#driver.engine === 'postgres') await this.query('ALTER TABLE entries REPLICA IDENTITY FULL')
  }

  /** Creates the parameter group that replication needs for one of the versions, if it needs any. */
  async createGroup(of: 'from' | 'to', more?: Readonly<Record<string, string>>): Promise<string | undefined> {
    return this.#driver.engine === 'postgres'
      ? createLogicalGroup(this.cluster.rds, UPGRADES.postgres[of], more)
      : undefined
  }

  connectTo(name: string): Promise<DriverSession> {
    const { home, engine, api } = this.cluster
    return new LedgerCluster(new PooledCluster(home, name, engine, api), this.#driver, this.#host).direct()
  }

  async query(sql: string, name = this.cluster.name) {
    using session = await this.connectTo(name)
    return await session.query(sql)
  }

  /** Starts a client of the writer endpoint, and one that keeps trying to write to the other side. */
  startLedger(): OrdersLedger {
    const ledger: OrdersLedger = new Ledger(async (side) => {
      if (side === 'production') return this.direct()
      const { blue, green, cluster } = await this.deployment()
      return this.connectTo(blue === cluster ? (green ?? '') : blue)
    }, ORDERS)
    return ledger.runOn('production', 'standby')
  }

  /** Waits for more commits, and checks that production has all. */
  async checkOrders(ledger: OrdersLedger | Ledger): Promise<void> {
    await ledger.commits(5)
    await ledger.checkIn((sql) => this.query(sql))
  }

  async find(): Promise<DeploymentDescription | undefined> {
    const { home, name } = this.cluster
    return (await ask(homeAt(home.root), 'deployments', {})).find(({ cluster }) => cluster === name)
  }

  async deployment(): Promise<DeploymentDescription> {
    return (await this.find()) ?? assert.fail('there is no deployment')
  }

  /** Waits for a state. It fails early if replication ends instead. */
  when(isMet: (now: DeploymentDescription) => boolean): Promise<DeploymentDescription> {
    let last: string | undefined
    const check = async () => {
      const now = await this.deployment()
      last = now.details
      assert(isMet(now) || now.stage !== 'ended', last)
      return isMet(now) && now
    }
    return until(`the deployment meets ${isMet}`, check, STAGE_MS_MAX, () => last)
  }

  following(): Promise<DeploymentDescription> {
    return this.when(({ stage }) => stage === 'following')
  }

  async deploy(request: Partial<CreateBlueGreenDeploymentRequest> = {}): Promise<void> {
    const { rds, name } = this.cluster
    const Source = (await rds.describeDBClusters({ DBClusterIdentifier: name })).DBClusters?.[0]?.DBClusterArn
    await rds.createBlueGreenDeployment({ BlueGreenDeploymentName: name, Source, ...request })
  }

  async switchOver(): Promise<void> {
    await this.cluster.rds.switchoverBlueGreenDeployment({ BlueGreenDeploymentIdentifier: (await this.following()).id })
    const { status, details } = await this.when((now) => now.status !== 'SWITCHOVER_IN_PROGRESS')
    assert.equal(status, 'SWITCHOVER_COMPLETED', details)
  }

  /** Asserts that clusters have no slot, publication, subscription or login of a deployment. */
  async assertClean(...names: readonly string[]): Promise<void> {
    for (const name of names) assert.deepEqual(await this.query(LEFTOVERS[this.#driver.engine], name), [], name)
  }
}
