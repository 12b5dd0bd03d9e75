/** A cluster of either engine for tests and benchmarks of scaling, with its capacity and the cgroup of its writer. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ServerlessV2ScalingConfiguration } from '@aws-sdk/client-rds'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { ServerlessCapacity } from '../../../src/records/clusters/descriptions.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import type { Cgroup } from '../../../src/system/sandbox/cgroup.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from './region-home.ts'

export const ENGINES = ['postgres', 'mysql'] as const
export type Engine = (typeof ENGINES)[number]

export interface ClusterOptions {
  readonly engine: Engine
  readonly version?: string | undefined
  readonly range: ServerlessV2ScalingConfiguration
  /** The writer's class; default: `db.serverless`. */
  readonly instanceClass?: string
  readonly parameterGroup?: string
}

export interface Session extends AsyncDisposable {
  /** @returns the first column of the first row, as text */
  value(statement: string): Promise<string>
}

const LOGIN = { user: 'master', password: 'correct-horse' } as const
const WAIT_MS = 300_000

const firstValue = (rows: unknown): string => String(Array.isArray(rows) ? Object.values(rows[0] ?? {})[0] : '')

export class ServerlessCluster {
  readonly name: string
  readonly #home: RegionHome
  readonly #engine: Engine

  private constructor(home: RegionHome, name: string, engine: Engine) {
    this.name = name
    this.#home = home
    this.#engine = engine
  }

  static async create(home: RegionHome, name: string, options: ClusterOptions): Promise<ServerlessCluster> {
    const cluster = new ServerlessCluster(home, name, options.engine)
    await home.api((rds) =>
      rds.createDBCluster({
        DBClusterIdentifier: name,
        Engine: cluster.#apiEngine,
        EngineVersion: options.version,
        DatabaseName: 'app',
        MasterUsername: LOGIN.user,
        MasterUserPassword: LOGIN.password,
        DBClusterParameterGroupName: options.parameterGroup,
        ServerlessV2ScalingConfiguration: options.range,
      }),
    )
    await cluster.addInstance(1, { DBInstanceClass: options.instanceClass ?? 'db.serverless' })
    return cluster
  }

  get #apiEngine(): string {
    return this.#engine === 'mysql' ? 'aurora-mysql' : 'aurora-postgresql'
  }

  /** Resolves when the instance `NAME-NUMBER` is available. */
  async addInstance(number: number, settings: { DBInstanceClass?: string; PromotionTier?: number }): Promise<void> {
    const names = { DBClusterIdentifier: this.name, DBInstanceIdentifier: `${this.name}-${number}` }
    await this.#home.api((rds) =>
      rds.createDBInstance({ ...names, Engine: this.#apiEngine, DBInstanceClass: 'db.serverless', ...settings }),
    )
    await this.until('available', ({ state }) => state === 'available', number)
  }

  async setRange(ServerlessV2ScalingConfiguration: ServerlessV2ScalingConfiguration): Promise<void> {
    await this.#home.api((rds) =>
      rds.modifyDBCluster({ DBClusterIdentifier: this.name, ServerlessV2ScalingConfiguration }),
    )
  }

  async instance(number = 1): Promise<InstanceStatus> {
    const { instances } = await this.#home.status()
    return instances.find(({ name }) => name === `${this.name}-${number}`) ?? assert.fail('the instance is missing')
  }

  async capacity(number = 1): Promise<ServerlessCapacity> {
    return (await this.instance(number)).capacity ?? assert.fail('the instance is not serverless')
  }

  async until(what: string, holds: (instance: InstanceStatus) => boolean, number = 1): Promise<void> {
    await until(`${this.name}-${number}: ${what}`, async () => holds(await this.instance(number)), WAIT_MS)
  }

  untilCapacity(acu: number, number = 1): Promise<void> {
    return this.until(`${acu} ACUs`, ({ capacity }) => capacity?.acu === acu, number)
  }

  /** @returns undefined where limits cannot be set */
  cgroup(): Cgroup | undefined {
    const path = join(this.#home.root, 'instances', `${this.name}-1`, 'settings.json')
    return JSON.parse(readFileSync(path, 'utf8')).cgroup
  }

  /** The messages of the first instance's events. */
  async events(): Promise<string[]> {
    const source = { SourceType: 'db-instance', SourceIdentifier: `${this.name}-1` } as const
    const { Events = [] } = await this.#home.api((rds) => rds.describeEvents(source))
    return Events.map(({ Message = '' }) => Message)
  }

  async connect(number = 1): Promise<Session> {
    const { host, port } = await this.instance(number)
    const login = { host, port, ...LOGIN, database: 'app', ssl: { rejectUnauthorized: false } }
    if (this.#engine === 'mysql') {
      const connection = await mysql.createConnection({ ...login, connectTimeout: WAIT_MS })
      connection.on('error', () => {})
      return {
        value: async (statement) => firstValue((await connection.query(statement))[0]),
        [Symbol.asyncDispose]: () => connection.end(),
      }
    }
    const client = new pg.Client(login).on('error', () => {})
    await client.connect()
    return {
      value: async (statement) => firstValue((await client.query(statement)).rows),
      [Symbol.asyncDispose]: () => client.end(),
    }
  }
}
