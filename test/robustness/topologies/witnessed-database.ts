/**
 * A global cluster with automatic failover in three regions, under a ledger load. Clients try to write to the instances of both
 * members all the time, whatever their roles, so a second writer shows as acknowledgements that alternate between the regions.
 */

import assert from 'node:assert/strict'
import type { Ledger } from '../../robustness/ledger.ts'
import {
  GLOBAL,
  GlobalDatabase,
  ownDnsAddress,
  PATIENCE_MS,
  type Server,
  type Side,
  startLedger,
  type TestEngine,
} from '../../support/global/global-database.ts'
import { PairedRegions, succeeds } from '../../support/global/paired-regions.ts'
import { REGION_NAMES, type RegionName, ThreeRegions } from '../../support/global/three-regions.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import type { OrdinaryUser } from '../../support/security/ordinary-user.ts'
import type { Topology } from '../scenario.ts'

export const WITNESS = 'local-3'
const ROUND_TRIP_MS = 80
/** Each attempt on a reader costs a login. */
const ATTEMPT_MS = 400
/** A takeover would have begun this long after the lease. */
const BEYOND_LEASE_MS = 5000

export class WitnessedDatabase implements Topology {
  readonly regions: ThreeRegions
  readonly database: GlobalDatabase
  readonly leaseMs = 20_000
  /** false lets a cluster become idle. */
  clientsConnect = true
  readonly #loads = new Map<Side, Ledger>()
  /** The regions that should have accepted writes, in order. */
  readonly #primaries: string[] = []
  /** Commits that were found in a clone. */
  readonly #unshipped = new Set<number>()

  private constructor(regions: ThreeRegions, engine: TestEngine) {
    this.regions = regions
    this.database = new GlobalDatabase(new PairedRegions(regions.home('local-1'), regions.home('local-2')), engine)
  }

  static async create(engine: TestEngine, user?: OrdinaryUser): Promise<WitnessedDatabase> {
    const upArguments = ['--no-demo', '--memory-mib', '256', '--copies', '1']
    const regions = await ThreeRegions.start(upArguments, ROUND_TRIP_MS, ownDnsAddress, user)
    return new WitnessedDatabase(regions, engine)
  }

  /** Creates the clusters, and turns automatic failover on under load. */
  async start(): Promise<void> {
    const { primary, secondary } = this.database
    for (const { home } of [primary, secondary]) await succeeds(home, 'failure-detection', 'shared')
    await this.database.create()
    const ca = await succeeds(primary.home, 'global', 'authorities')
    for (const side of [primary, secondary]) this.#loads.set(side, this.#directLoad(side, ca))
    this.#primaries.push(primary.region)
    assert.match(
      await this.modify('--witness', WITNESS, '--auto-failover', '--lease', `${this.leaseMs / 1000}s`),
      /stops writing/,
    )
  }

  recovered(): Promise<unknown> {
    return this.database.untilConnected()
  }

  logs(): string {
    return REGION_NAMES.map((name) => `${name}:\n${this.regions.home(name).logs()}`).join('\n')
  }

  modify(...options: readonly string[]): Promise<string> {
    return succeeds(this.database.primary.home, 'global', 'modify', GLOBAL, ...options)
  }

  /** The client keeps the last known addresses while the region does not respond. */
  #directLoad({ home, cluster }: Side, ca: string): Ledger {
    let servers: Server[] = []
    let attempts = 0
    let isLookingUp = false
    const lookUp = async (): Promise<void> => {
      isLookingUp = true
      const { endpoints = [] } = (await home.status().catch(() => undefined)) ?? {}
      const found = endpoints
        .filter((each) => each.cluster === cluster && each.type === 'instance')
        .flatMap(({ address, port, dnsName: name }) => (address === null ? [] : [{ address, port, name, ca }]))
      if (found.length > 0) servers = found
      await pause(2 * ATTEMPT_MS)
      isLookingUp = false
    }
    return startLedger(async () => {
      if (!isLookingUp) void lookUp()
      await pause(ATTEMPT_MS)
      assert(this.clientsConnect)
      return this.database.engine.connect(servers[attempts++ % servers.length] ?? assert.fail('no instance is known'))
    }, 1)
  }

  loadOn(side = this.database.primary): Ledger {
    return this.#loads.get(side) ?? assert.fail('there is no load')
  }

  regionOf(role: 'primary' | 'secondary' | 'witness'): RegionName {
    return role === 'witness' ? WITNESS : (this.database[role].region as RegionName)
  }

  /** Resolves when the global cluster would survive the next fault. */
  async untilProtected(): Promise<void> {
    await this.database.untilConnected()
    for (const name of REGION_NAMES) {
      const isProtected = async (): Promise<boolean> => {
        const { autoFailover } = (await this.regions.home(name).status()).globalClusters?.[0] ?? {}
        return autoFailover?.state === 'enabled' && autoFailover.problem === null
      }
      await until(`${name} shows automatic failover without a problem`, isProtected, PATIENCE_MS)
    }
    await this.loadOn().commits()
    await this.database.untilHas(this.database.secondary, [...this.loadOn().acknowledged.keys()].slice(-1))
  }

  /** Asserts that the regions have acknowledged commits strictly in turn. @returns the time between the last two turns */
  assertOneWriter(): number {
    const commits = [...this.#loads]
      .flatMap(([{ region }, { acknowledged }]) => [...acknowledged.values()].map((atMs) => ({ region, atMs })))
      .sort((a, b) => a.atMs - b.atMs)
    const turns = commits.flatMap(({ region, atMs }, i) =>
      region === commits[i - 1]?.region ? [] : [{ region, afterMs: atMs - (commits[i - 1]?.atMs ?? atMs) }],
    )
    assert.deepEqual(
      turns.map(({ region }) => region),
      this.#primaries,
    )
    return turns.at(-1)?.afterMs ?? 0
  }

  /** Returns the acknowledged commits that are neither in the primary nor in an earlier clone. */
  async #missing(more: readonly Ledger[]): Promise<Set<number>> {
    const acknowledged = new Set([...this.#loads.values(), ...more].flatMap((each) => [...each.acknowledged.keys()]))
    const { database } = this
    const rows = await database.ask(() => database.connectGlobal(database.primary), 'SELECT id FROM ledger')
    return acknowledged.difference(new Set(rows.map(({ id }) => Number(id)))).difference(this.#unshipped)
  }

  /** Waits for more commits in the primary, and asserts that none is missing and no other region has written. */
  async assertIntact(): Promise<void> {
    await this.loadOn().commits()
    assert.deepEqual(await this.#missing([]), new Set())
    this.assertOneWriter()
  }

  /** Asserts that neither the writer's engine nor the primary changes, also when a whole lease has passed. */
  async assertUndisturbed(begin: () => Promise<AsyncDisposable | undefined>): Promise<void> {
    await this.untilProtected()
    const { home, cluster } = this.database.primary
    const { enginePid } = await home.writer(cluster)
    const disturbance = await begin()
    await this.assertKeepsWriter(enginePid, () => disturbance?.[Symbol.asyncDispose]())
  }

  async assertKeepsWriter(enginePid: number | null, heal: () => unknown): Promise<void> {
    const { home, cluster } = this.database.primary
    await this.outlastLease()
    await this.loadOn().commits()
    await heal()
    await this.assertIntact()
    assert.equal((await home.writer(cluster)).enginePid, enginePid)
  }

  outlastLease(): Promise<void> {
    return pause(this.leaseMs + BEYOND_LEASE_MS)
  }

  /** Waits until the secondary accepts writes, and treats it as the primary from then on. */
  async untilTakenOver(): Promise<void> {
    await this.loadOn(this.database.secondary).commits(1)
    this.database.swapRoles()
    this.#primaries.push(this.database.primary.region)
  }

  /** Waits until the old primary follows, and checks and deletes its clone. @returns the number of commits that only this had */
  async untilRejoined(...more: readonly Ledger[]): Promise<number> {
    const { database } = this
    const { home, cluster } = database.secondary
    const missing = await this.#missing(more)
    await database.untilConnected()
    await database.untilHas(database.secondary, [...this.loadOn().acknowledged.keys()].slice(-1), [...missing])
    const name = (await home.status()).clusters.find((each) => each.name !== cluster)?.name
    const clone = name === undefined ? undefined : { home, cluster: name }
    assert.deepEqual(missing.difference(clone ? await database.numbersIn(clone) : new Set()), new Set())
    for (const id of missing) this.#unshipped.add(id)
    if (clone !== undefined) {
      // A clone needs no lease, which its region no longer has.
      await database.ask(() => database.connectTo(clone), 'DELETE FROM ledger')
      await home.deleteCluster(clone.cluster)
    }
    return missing.size
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#loads.values()].map((each) => each[Symbol.asyncDispose]()))
    await this.regions[Symbol.asyncDispose]()
  }
}
