/** A region with a MySQL cluster under load: transactions of several sessions, changes of tables, and optional crashes. */

import { Random } from '../../../sim/random.ts'
import { findVolume } from '../../../src/cli/client/find-volume.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { checkPages, checkTables } from '../engines/mysql-checks.ts'
import { pause, until } from '../harness/waiting.ts'
import { checkLoad, MysqlLoad, onServer } from '../load/mysql-load.ts'
import { type CrashedCluster, copyProblems, NODE_SETTINGS } from './loaded-cluster.ts'
import { RegionHome } from './region-home.ts'

const TABLES = 6
const ROWS_MAX = 5000
const PAUSE_MS = 30
const PROGRESS_MS_MAX = 120_000

/** A syntax error, an unknown function, too many recursions: a statement here is wrong, whatever the cluster's state. */
const MISTAKES = new Set([1064, 1305, 3636])

/** Statements that write many pages, or replace files. */
const CHANGES: readonly ((table: string, random: Random) => readonly string[])[] = [
  (table, random) => [
    `DROP TABLE IF EXISTS ${table}`,
    `CREATE TABLE ${table} (id int PRIMARY KEY, text varchar(300), number int)`,
    `SET cte_max_recursion_depth = ${ROWS_MAX}`,
    `INSERT INTO ${table} WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${random.magnitude(10, ROWS_MAX)})
      SELECT i, REPEAT(SHA2(i, 256), ${random.between(1, 4)}), i * 7 FROM n`,
  ],
  (table) => [`ALTER TABLE ${table} ADD INDEX numbers (number)`, `ALTER TABLE ${table} DROP INDEX numbers`],
  (table) => [`ALTER TABLE ${table} ADD COLUMN more int DEFAULT 1, ALGORITHM = INSTANT`],
  (table, random) => [`UPDATE ${table} SET number = number + 1 WHERE id % ${random.between(2, 9)} = 0`],
  (table, random) => [`DELETE FROM ${table} WHERE id % ${random.between(2, 9)} = 0`],
  (table) => [`OPTIMIZE TABLE ${table}`],
  (table) => [`TRUNCATE TABLE ${table}`],
  () => ['FLUSH BINARY LOGS'],
]

export class MysqlLoadedCluster implements CrashedCluster {
  readonly home: RegionHome
  readonly fleet: Fleet
  readonly volume: VolumeId
  readonly #registry: SqliteRegistry
  readonly #load: MysqlLoad
  readonly #random: Random
  #isChanging = false
  #changing: Promise<void> = Promise.resolve()
  #changes = 0
  readonly #mistakes = new Set<string>()

  private constructor(home: RegionHome, load: MysqlLoad, volume: VolumeId, seed: number) {
    this.home = home
    this.#load = load
    this.#random = new Random(seed)
    this.#registry = SqliteRegistry.open(homeAt(home.root).registry)
    this.fleet = openFleet(this.#registry)
    this.volume = volume
  }

  static async make(seed: number): Promise<MysqlLoadedCluster> {
    const sets = NODE_SETTINGS.flatMap((setting) => ['--set', setting])
    const home = await RegionHome.make(['--engine', 'mysql', '--memory-mib', '256', ...sets])
    try {
      await home.up()
      const load = await MysqlLoad.create(home)
      return new MysqlLoadedCluster(home, load, await findVolume(homeAt(home.root), 'demo'), seed)
    } catch (error) {
      await home[Symbol.asyncDispose]()
      throw error
    }
  }

  get acknowledged(): number {
    return this.#load.acknowledged.reduce((sum, each) => sum + each, 0)
  }

  get counts(): Readonly<Record<string, number>> {
    return { 'changes of tables': this.#changes }
  }

  async progress(count: number): Promise<void> {
    const wanted = this.acknowledged + count
    await until(`${count} more transactions`, () => this.acknowledged >= wanted, PROGRESS_MS_MAX)
  }

  start(): void {
    this.#load.start()
    this.#isChanging = true
    this.#changing = this.#changeTables()
  }

  async stop(): Promise<void> {
    this.#isChanging = false
    await Promise.all([this.#load.stop(), this.#changing])
  }

  async #changeTables(): Promise<void> {
    for (; this.#isChanging; await pause(PAUSE_MS)) {
      const table = `bank.changed_${this.#random.below(TABLES)}`
      const statements = this.#random.pick(CHANGES)(table, this.#random)
      await onServer(this.home, async (query) => {
        // Some fail, as the table does not exist or already has the column.
        for (const statement of statements) await query(statement)
        this.#changes++
      }).catch((error) => {
        if (MISTAKES.has(error.number)) this.#mistakes.add(error.message)
      })
    }
  }

  /** Compares the newest content with what was acknowledged, when the load has stopped. @returns the problems */
  async check(): Promise<string[]> {
    const { acknowledged } = this.#load
    const inTables = await onServer(this.home, async (query) => {
      await checkLoad(query, acknowledged)
      return checkTables(query)
    })
    return [...this.#mistakes, ...inTables, ...(await checkPages(this.fleet, this.volume))]
  }

  checkCopies(): Promise<string[]> {
    return copyProblems(checkVolume(this.fleet.dependencies, this.volume))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fleet.close()
    this.#registry.close()
    await this.home[Symbol.asyncDispose]()
  }
}
