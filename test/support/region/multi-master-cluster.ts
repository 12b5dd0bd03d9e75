/** A multi-master cluster in a region of a test, used as clients and operators do. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Random } from '../../../sim/random.ts'
import { errorLog } from '../../../src/engine/mysql/logs/log-files.ts'
import { MysqlError } from '../../../src/engine/mysql/wire/messages.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { logFolder } from '../../../src/instance/resources/instance-folder.ts'
import type { InstanceStatus } from '../../../src/region/status/region-status.ts'
import { MysqlClient, type MysqlLogin } from '../engines/mysql-client.ts'
import { until } from '../harness/waiting.ts'
import { MYSQL } from '../histories/dialects.ts'
import { WritersLoad } from '../histories/writers-load.ts'
import type { RegionHome } from './region-home.ts'

/** A recovery of all members on a machine with much other work. */
export const RECOVERY_MS_MAX = 240_000
const DEADLOCK = 1213

export const hasNumber = (number: number) => (error: unknown) => error instanceof MysqlError && error.number === number

export class MultiMasterCluster {
  readonly name: string
  readonly #home: RegionHome
  /** Default: the one that the region has generated. */
  password: string | undefined
  /** Addresses stay the same, also while the region is down. */
  readonly #known = new Map<string, Pick<InstanceStatus, 'host' | 'port'> & { readonly serverName: string }>()

  constructor(home: RegionHome, name: string) {
    this.#home = home
    this.name = name
  }

  /** Runs a command of the region. @returns its output */
  async borealis(...args: readonly string[]): Promise<string> {
    return this.#home.succeeds(...args)
  }

  async instances(): Promise<InstanceStatus[]> {
    const { instances, endpoints } = await this.#home.status()
    const own = instances.filter(({ cluster }) => cluster === this.name)
    for (const { name, host, port } of own) {
      const { dnsName } = endpoints.find((each) => each.type === 'instance' && each.name === name) ?? {}
      if (dnsName !== undefined) this.#known.set(name, { host, port, serverName: dnsName })
    }
    return own
  }

  async members() {
    return (await this.#home.status()).clusters.find(({ name }) => name === this.name)?.members ?? []
  }

  /** Resolves when all instances accept clients. @param without process ids that must have been replaced */
  async untilOnline(without: readonly number[] = []): Promise<InstanceStatus[]> {
    const isOnline = async () => {
      const [instances, members] = [await this.instances(), await this.members()]
      const areAvailable = instances.every(
        ({ state, proxy, enginePid }) => state === 'available' && proxy && !without.includes(enginePid ?? 0),
      )
      const areOnline = members.length === instances.length && members.every(({ state }) => state === 'online')
      return areAvailable && areOnline && instances
    }
    return until(`all writers of ${this.name} are online`, isOnline, RECOVERY_MS_MAX)
  }

  /** Returns what the region and the members have logged, and the errors of their servers. */
  async logs(): Promise<string> {
    const { root } = this.#home
    const read = (path: string): string[] => (existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [])
    const ofInstances = (await this.instances()).flatMap(({ name }) => [
      `${name}:`,
      ...read(join(root, 'logs', `${name}.log`)),
      ...read(errorLog(logFolder(join(root, 'instances', name)))).filter(
        (line) => line.includes('[ERROR]') && !line.includes('Failed to establish'),
      ),
    ])
    return [...read(join(root, 'logs', 'region.log')), ...ofInstances].join('\n')
  }

  async loginTo(instance: string): Promise<MysqlLogin> {
    if (!this.#known.has(instance)) await this.instances()
    const address = this.#known.get(instance)
    assert(address !== undefined, `there is no instance ${instance}`)
    return {
      ...address,
      ...{ user: 'admin', password: this.password ?? (await this.#home.passwordOf(this.name)) },
      ca: readFileSync(homeAt(this.#home.root).authorityCertificate, 'utf8'),
      ...{ connectMsMax: 30_000, answerMsMax: 120_000 },
    }
  }

  async connect(instance: string): Promise<MysqlClient> {
    return MysqlClient.connect(await this.loginTo(instance))
  }

  /** Runs statements in a new session, again after a conflict. @returns the values of the last one's rows */
  async run(instance: string, ...statements: readonly string[]): Promise<string[]> {
    const client = await this.connect(instance)
    try {
      let values: string[] = []
      for (const statement of statements) {
        const attempt = () =>
          client
            .query(statement)
            .catch((error: unknown) => (hasNumber(DEADLOCK)(error) ? undefined : Promise.reject(error)))
        values = (await until(statement, attempt, RECOVERY_MS_MAX)).map((row) => Object.values(row).join(' '))
      }
      return values
    } finally {
      client.drop()
    }
  }

  /** Reads with all that any writer has acknowledged. */
  read(instance: string, query: string): Promise<string[]> {
    return this.run(instance, "SET aurora_mm_session_consistency_level = 'REGIONAL_RAW'", query)
  }

  /** Creates the tables of a load in a new database. */
  async newLoad(instances: readonly string[], seed: number, pauseMsMax: number): Promise<WritersLoad> {
    await this.run(instances[0] ?? '', 'CREATE DATABASE bank')
    const connect = async (name: string): Promise<MysqlClient> => {
      const client = await this.connect(name)
      await client.query('USE bank')
      return client
    }
    const writers = instances.map((name) => ({ name, connect: () => connect(name) }))
    const load = new WritersLoad({ dialect: MYSQL, writers, random: new Random(seed), clientsPerWriter: 2, pauseMsMax })
    await load.createTables()
    for (const name of instances) await this.read(name, 'SELECT 1 FROM bank.accounts')
    return load
  }
}
