/** A cluster of a running region, with the clients, secrets and roles that tests of DB proxies and write forwarding need. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { IAM } from '@aws-sdk/client-iam'
import { type CreateDBProxyRequest, RDS } from '@aws-sdk/client-rds'
import { SecretsManager } from '@aws-sdk/client-secrets-manager'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { clientSettings } from '../../../src/cli/client/rds-api.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { defaultSubnetId } from '../../../src/records/network/vpc-defaults.ts'
import { DATABASE_LOGINS_TAG } from '../../../src/records/proxies/proxy-tags.ts'
import type { PoolStatus } from '../../../src/region/status/region-status.ts'
import type { Signing } from '../api/signed-request.ts'
import { until } from '../harness/waiting.ts'
import type { NetworkHost } from '../hosts/network.ts'
import type { RegionHome } from '../region/region-home.ts'

export const POOLED_ENGINES = ['postgres', 'mysql'] as const
export type PooledEngine = (typeof POOLED_ENGINES)[number]

export const PASSWORD = 'correct-horse-battery'
export const REFUSED = /authentication failed|Access denied|no credentials/i
export const SUBNETS = ['local-1a', 'local-1b'].map(defaultSubnetId)
/** Covers the start of an instance on a busy machine. */
export const WAIT_MS_MAX = 120_000

/** Clients verify that the certificate has `dnsName`. */
export interface Destination {
  readonly dnsName: string
  readonly address: string | null
  readonly port: number
}

export interface Login {
  readonly user?: string
  readonly password?: string
  readonly isPlain?: boolean
  /** Default: this machine. */
  readonly from?: NetworkHost
}

export interface SqlSession extends AsyncDisposable {
  /** @returns the first value of the result */
  value(statement: string): Promise<string>
}

export const policyOf = (statement: object): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] })

export const trustPolicy = (Service: string): string => policyOf({ Action: 'sts:AssumeRole', Principal: { Service } })

export class PooledCluster {
  readonly home: RegionHome
  readonly name: string
  readonly engine: PooledEngine
  readonly api: Signing
  readonly rds: RDS
  readonly iam: IAM
  readonly secrets: SecretsManager

  constructor(home: RegionHome, name: string, engine: PooledEngine, api: Signing) {
    this.home = home
    this.name = name
    this.engine = engine
    this.api = api
    this.rds = new RDS(api)
    this.iam = new IAM(api)
    this.secrets = new SecretsManager(api)
  }

  static async in(home: RegionHome, name: string, engine: PooledEngine): Promise<PooledCluster> {
    return new PooledCluster(home, name, engine, await clientSettings(homeAt(home.root)))
  }

  /** Creates the cluster, with the master user `boss`. */
  async create(readers = 0, settings: Partial<Parameters<RDS['createDBCluster']>[0]> = {}): Promise<this> {
    const of = {
      DBClusterIdentifier: this.name,
      Engine: this.engine === 'mysql' ? 'aurora-mysql' : 'aurora-postgresql',
    }
    await this.rds.createDBCluster({ MasterUsername: 'boss', MasterUserPassword: PASSWORD, ...settings, ...of })
    const DBInstanceClass = settings.ServerlessV2ScalingConfiguration ? 'db.serverless' : 'db.t4g.micro'
    for (let i = 1; i <= readers + 1; i++)
      await this.rds.createDBInstance({ ...of, DBInstanceIdentifier: `${this.name}-${i}`, DBInstanceClass })
    await this.untilAvailable()
    return this
  }

  async untilAvailable(): Promise<void> {
    const isAvailable = async () =>
      (await this.home.status()).instances.every(({ cluster, state }) => cluster !== this.name || state === 'available')
    await until(`${this.name} is available`, isAvailable, WAIT_MS_MAX)
  }

  /** @returns the output */
  async borealis(...args: readonly string[]): Promise<string> {
    return (await this.home.succeeds(...args)).trim()
  }

  async endpoint(type: string, name = this.name): Promise<Destination> {
    const { endpoints } = await this.home.status()
    return endpoints.find((each) => each.type === type && each.name === name) ?? assert.fail(`no endpoint ${name}`)
  }

  /** Waits for a state of a pool. @param proxy null: that of write forwarding */
  async pool(
    proxy: string | null,
    isMet = (pool: PoolStatus): boolean => pool.state === 'available',
  ): Promise<PoolStatus> {
    let last: PoolStatus | undefined
    const check = async () => {
      const status = await this.home.status().catch(() => undefined)
      last = status?.pools?.find((each) => each.proxy === proxy && each.cluster === this.name)
      return last !== undefined && isMet(last) && last
    }
    return until(`the pool meets ${isMet}`, check, WAIT_MS_MAX).catch((error: Error) => {
      throw Object.assign(error, { last })
    })
  }

  /** Creates a proxy for the cluster. Without a role, it uses the database's logins. @returns its default endpoint */
  async createProxy(DBProxyName: string, settings: Partial<CreateDBProxyRequest> = {}): Promise<Destination> {
    const EngineFamily = this.engine === 'mysql' ? 'MYSQL' : 'POSTGRESQL'
    const Tags = settings.RoleArn === undefined ? [DATABASE_LOGINS_TAG] : []
    await this.rds.createDBProxy({
      RoleArn: '',
      ...settings,
      DBProxyName,
      EngineFamily,
      VpcSubnetIds: SUBNETS,
      Tags,
    })
    await this.rds.registerDBProxyTargets({ DBProxyName, DBClusterIdentifiers: [this.name] })
    const { endpoints } = await this.pool(
      DBProxyName,
      ({ state, processes }) => state !== 'configuring' && processes.length > 0,
    )
    return endpoints[0] ?? assert.fail('the proxy has no endpoint')
  }

  /** @returns the ARN of a role without rights, which RDS may assume */
  async createRole(RoleName: string): Promise<string> {
    const { Role } = await this.iam.createRole({ RoleName, AssumeRolePolicyDocument: trustPolicy('rds.amazonaws.com') })
    return Role?.Arn ?? ''
  }

  async allow(RoleName: string, Action: string, Resource = '*'): Promise<void> {
    await this.iam.putRolePolicy({
      RoleName,
      PolicyName: Action.replace(':', '-'),
      PolicyDocument: policyOf({ Action, Resource }),
    })
  }

  async setForwarding(EnableLocalWriteForwarding: boolean): Promise<void> {
    await this.rds.modifyDBCluster({
      DBClusterIdentifier: this.name,
      EnableLocalWriteForwarding,
      ApplyImmediately: true,
    })
  }

  /** The statements with which a session asks for write forwarding. */
  get forwarding(): string[] {
    return this.engine === 'mysql' ? ["SET aurora_replica_read_consistency = 'session'"] : []
  }

  async connect(
    to: Destination,
    { user = 'boss', password = PASSWORD, isPlain, from }: Login = {},
  ): Promise<SqlSession> {
    const address = to.address ?? assert.fail(`${to.dnsName} has no address`)
    const [host, port] = from ? ['127.0.0.1', await from.forward(address, to.port)] : [address, to.port]
    const ca = readFileSync(join(this.home.root, 'authority.crt'), 'utf8')
    if (this.engine === 'postgres') {
      const ssl = !isPlain && { ca, servername: to.dnsName }
      const client = new pg.Client({ host, port, user, password, ssl, database: 'postgres' }).on('error', () => {})
      await client.connect()
      return {
        value: async (text) => `${(await client.query({ text, rowMode: 'array' })).rows[0]?.[0]}`,
        [Symbol.asyncDispose]: () => client.end(),
      }
    }
    const client = await mysql.createConnection({
      ...{ host: to.dnsName, user, password, connectTimeout: WAIT_MS_MAX, stream: () => connect(port, host) },
      ...(!isPlain && { ssl: { ca, verifyIdentity: true } }),
      authPlugins: { mysql_clear_password: () => () => Buffer.from(`${password}\0`) },
    })
    client.on('error', () => {})
    return {
      value: async (sql) => `${(await client.query<mysql.RowDataPacket[]>({ sql, rowsAsArray: true }))[0][0]?.[0]}`,
      [Symbol.asyncDispose]: async () => client.destroy(),
    }
  }

  /** Runs statements in a new session. @returns the first value of the last one */
  async run(to: Destination, login: Login, ...statements: readonly string[]): Promise<string> {
    await using session = await this.connect(to, login)
    let value = ''
    for (const statement of statements) value = await session.value(statement)
    return value
  }

  /** @returns the name of the user that the server sees */
  async whoIs(to: Destination, login: Login = {}): Promise<string> {
    return (await this.run(to, login, 'SELECT CURRENT_USER')).replace(/@.*/, '')
  }
}
