/** A cluster of either engine with Performance Insights, its sessions, and clients for the APIs that show its load. */
import { type DimensionKeyDescription, PI } from '@aws-sdk/client-pi'
import mysql from 'mysql2/promise'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

export interface Session {
  /** @param values the server gets them as bound parameters */
  query(statement: string, values?: readonly string[]): Promise<unknown>
  close(): void
}

/** An instance that has just been created may need this long on a busy machine. */
const SAMPLED_MS_MAX = 90_000

export class InsightsCluster {
  readonly home: RegionHome
  readonly name: string
  readonly engine: 'postgres' | 'mysql'
  /** Options for the clients of AWS's SDK. */
  readonly client: Awaited<ReturnType<typeof clientOptions>>
  readonly pi: PI
  /** The beginning of every request for the first instance. */
  readonly resource: { readonly ServiceType: 'RDS'; readonly Identifier: string }
  readonly #sessions: Session[] = []

  private constructor(own: Pick<InsightsCluster, 'home' | 'name' | 'engine' | 'client'>, Identifier: string) {
    this.home = own.home
    this.name = own.name
    this.engine = own.engine
    this.client = own.client
    this.pi = new PI(own.client)
    this.resource = { ServiceType: 'RDS', Identifier }
  }

  /** @param options for `cluster create` */
  static async create(home: RegionHome, name: string, engine: InsightsCluster['engine'], ...options: string[]) {
    await home.succeeds('cluster', 'create', name, '--engine', engine, ...options)
    const { DBInstance } = await home.api((rds) =>
      rds.modifyDBInstance({ DBInstanceIdentifier: `${name}-1`, EnablePerformanceInsights: true }),
    )
    const client = await clientOptions(home)
    return new InsightsCluster({ home, name, engine, client }, DBInstance?.DbiResourceId ?? '')
  }

  /** Connects to the writer. @param login default: the master user */
  async connect(login: { readonly user?: string; readonly password?: string } = {}): Promise<Session> {
    const session = await (this.engine === 'postgres' ? this.#connectPostgres(login) : this.#connectMysql(login))
    this.#sessions.push(session)
    return session
  }

  async #connectPostgres(login: object): Promise<Session> {
    const client = await this.home.connect(this.name, login)
    return {
      query: (statement, values) => client.query(statement, values && [...values]),
      close: () => client.connection.stream.destroy(),
    }
  }

  async #connectMysql(login: object): Promise<Session> {
    const { host, port } = await this.home.writer(this.name)
    const password = await this.home.passwordOf(this.name)
    const client = await mysql.createConnection({
      ...{ host, port, user: 'admin', password, ...login, connectTimeout: 60_000 },
      ...{ ssl: { rejectUnauthorized: false }, connectAttributes: { program_name: 'checkout' } },
    })
    client.on('error', () => {})
    return {
      query: (statement, values) => (values ? client.execute(statement, [...values]) : client.query(statement)),
      close: () => client.destroy(),
    }
  }

  /** Gives the cluster a parameter group of its own, and reboots its first instance. */
  async rebootWith(parameters: Readonly<Record<string, string>>): Promise<void> {
    const { home, name } = this
    const { enginePid } = await home.writer(name)
    await home.api(async (rds) => {
      const group = { DBClusterParameterGroupName: name }
      const [cluster] = (await rds.describeDBClusters({ DBClusterIdentifier: name })).DBClusters ?? []
      const DBParameterGroupFamily = cluster?.DBClusterParameterGroup?.replace('default.', '')
      await rds.createDBClusterParameterGroup({ ...group, DBParameterGroupFamily, Description: name })
      const Parameters = Object.entries(parameters).map(([ParameterName, ParameterValue]) => ({
        ...{ ParameterName, ParameterValue, ApplyMethod: 'pending-reboot' as const },
      }))
      await rds.modifyDBClusterParameterGroup({ ...group, Parameters })
      await rds.modifyDBCluster({ DBClusterIdentifier: name, ...group })
      await rds.rebootDBInstance({ DBInstanceIdentifier: `${name}-1` })
    })
    await this.untilRestarted((now) => now.enginePid !== enginePid)
  }

  /** Waits until the writer is available again. @param isNew whether it has other processes than before */
  async untilRestarted(isNew: (writer: InstanceStatus) => boolean): Promise<void> {
    const isBack = (writer: InstanceStatus): boolean => writer.state === 'available' && isNew(writer)
    await until('the instance is back', () => this.home.writer(this.name).then(isBack), 120_000)
  }

  closeSessions(): void {
    for (const session of this.#sessions.splice(0)) session.close()
  }

  /** Returns the keys of a group in the last ten minutes. */
  async keys(Group: string, Filter?: Record<string, string>, more = {}): Promise<DimensionKeyDescription[]> {
    const range = { StartTime: new Date(Date.now() - 600_000), EndTime: new Date() }
    const request = { ...this.resource, ...range, Metric: 'db.load.avg', GroupBy: { Group, Limit: 25 }, Filter }
    return (await this.pi.describeDimensionKeys({ ...request, ...more })).Keys ?? []
  }

  /** Waits until a statement was sampled. @returns its id */
  statementId(text: string, filter?: Record<string, string>): Promise<string> {
    const find = async (): Promise<string | undefined> =>
      (await this.keys('db.sql_tokenized', { ...filter, 'db.sql_tokenized.statement': text }))[0]?.Dimensions?.[
        'db.sql_tokenized.id'
      ]
    return until(`${text} is sampled`, find, SAMPLED_MS_MAX)
  }

  /** Returns the plan of a statement, or why there is none. */
  async plan(GroupIdentifier: string): Promise<{ readonly isAvailable: boolean; readonly text: string }> {
    const request = { ...this.resource, Group: 'db.sql', GroupIdentifier, RequestedDimensions: ['plan'] }
    const [detail] = (await this.pi.getDimensionKeyDetails(request)).Dimensions ?? []
    return { isAvailable: detail?.Status === 'AVAILABLE', text: detail?.Value ?? '' }
  }
}

async function clientOptions(home: RegionHome) {
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  return { endpoint: `http://${(await home.status()).api}`, region, credentials }
}
