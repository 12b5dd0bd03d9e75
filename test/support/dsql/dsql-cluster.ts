/**
 * A DSQL cluster without a region: adjudicator, base and processors run in this process, on plain PostgreSQL servers. The
 * journal is a volume, by default of storage nodes in this process.
 */
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { type AdjudicatorOptions, AdjudicatorServer } from '../../../src/dsql/adjudicator/adjudicator-server.ts'
import type { Additions, CatalogHooks } from '../../../src/dsql/interface/catalog-hooks.ts'
import type { DsqlError } from '../../../src/dsql/interface/dsql-error.ts'
import type { Faults, PostgresAddress, ServerOptions } from '../../../src/dsql/interface/server-options.ts'
import type { BeginOptions, CommitLimits, TextRow, Transaction } from '../../../src/dsql/interface/transaction.ts'
import { VolumeJournal } from '../../../src/dsql/journal/volume-journal.ts'
import type { BackendConnection } from '../../../src/dsql/processor/backend-connection.ts'
import { Base } from '../../../src/dsql/processor/base.ts'
import { BASE_SETTINGS, PROCESSOR_SETTINGS } from '../../../src/dsql/processor/postgres-settings.ts'
import { Processor } from '../../../src/dsql/processor/processor.ts'
import { saveJournal } from '../../../src/dsql/processor/saved-entries.ts'
import { LIMITS } from '../../../src/dsql/rules/limits.ts'
import type { VolumeId } from '../../../src/protocol/lsn.ts'
import type { Volumes } from '../../../src/volume/volumes.ts'
import { PlainPostgres } from '../engines/plain-postgres.ts'
import { LocalFleet } from '../storage/local-fleet.ts'

export interface DsqlClusterOptions<Catalog extends CatalogHooks> {
  /** Creates the catalog of one server. By default, `PLAIN_CATALOG`. */
  readonly catalog?: () => Catalog
  readonly processors?: number
  readonly faults?: Faults
  readonly limits?: CommitLimits
  readonly adjudicator?: Partial<AdjudicatorOptions>
  /** Returns a new client of the fleet for the journal. */
  readonly volumes?: () => Volumes
  readonly log?: (line: string) => void
}

export interface ClusterProcessor<Catalog> {
  readonly processor: Processor
  readonly postgres: PostgresAddress
  readonly server: PlainPostgres
  readonly catalog: Catalog
}

/** Room for the largest entry. */
const JOURNAL_NODE = {
  logFileBytes: 32 * 2 ** 20,
  flushBytes: 4 * 2 ** 20,
  memoryBytesMax: 64 * 2 ** 20,
  layerBytes: 4 * 2 ** 20,
}

/** A catalog that adds no keys. Its actions are SQL for the superuser. */
export const PLAIN_CATALOG: CatalogHooks = {
  install: async () => {},
  inspect: () => ({}),
  apply: async (sql, connection) => void (await connection.query(`SET LOCAL search_path = public; ${sql}`)),
  statementsOf: (sql) => [String(sql)],
}

/** A connection to a processor's PostgreSQL, with transactions of the commit path. */
export class ClusterSession {
  readonly connection: BackendConnection
  /** The reason why the processor has ended the last transaction. */
  doomedBy: DsqlError | undefined
  transaction: Transaction | undefined
  readonly #processor: Processor

  constructor(processor: Processor, connection: BackendConnection) {
    this.#processor = processor
    this.connection = connection
  }

  async begin(options: Partial<BeginOptions> = {}): Promise<Transaction> {
    this.doomedBy = undefined
    const onDoomed = (error: DsqlError): void => {
      this.doomedBy = error
      void this.rollback()
    }
    this.transaction = await this.#processor.begin(this.connection, { onDoomed, ...options })
    return this.transaction
  }

  async query(sql: string, parameters?: TextRow): Promise<readonly TextRow[]> {
    if (this.doomedBy !== undefined) throw this.doomedBy
    return this.connection.query(sql, parameters)
  }

  async commit(additions?: Additions): Promise<void> {
    if (this.doomedBy !== undefined) throw this.doomedBy
    await this.transaction?.commit(additions)
  }

  async rollback(): Promise<void> {
    await this.transaction?.rollback()
  }

  /** Runs SQL in a transaction of its own. */
  async run(sql: string, parameters?: TextRow): Promise<readonly TextRow[]> {
    await this.begin()
    try {
      const rows = await this.query(sql, parameters)
      await this.commit()
      return rows
    } finally {
      await this.rollback()
    }
  }
}

export class DsqlCluster<Catalog extends CatalogHooks = CatalogHooks> implements AsyncDisposable {
  readonly processors: ClusterProcessor<Catalog>[] = []
  /** The errors with which adjudicators, the base and processors have ended. */
  readonly failures: Error[] = []
  readonly baseServer: PlainPostgres
  base!: Base
  journal!: VolumeJournal
  adjudicator!: AdjudicatorServer
  readonly #options: DsqlClusterOptions<Catalog>
  readonly #fleet: LocalFleet | undefined
  readonly #listener: Server
  readonly #sessions: ClusterSession[] = []
  #journalId!: VolumeId

  private constructor(options: DsqlClusterOptions<Catalog>, baseServer: PlainPostgres, fleet: LocalFleet | undefined) {
    this.#options = options
    this.baseServer = baseServer
    this.#fleet = fleet
    this.#listener = createServer((socket) => this.adjudicator.accept(socket))
  }

  static async start<Catalog extends CatalogHooks = CatalogHooks>(
    options: DsqlClusterOptions<Catalog> = {},
  ): Promise<DsqlCluster<Catalog>> {
    const [baseServer, fleet] = await Promise.all([
      // Tests end processes, not the machine.
      PlainPostgres.start({ ...BASE_SETTINGS, fsync: 'off' }),
      options.volumes
        ? undefined
        : LocalFleet.start({ isPaced: true, copies: 1, zones: ['a'], nodesPerZone: 1, node: JOURNAL_NODE }),
    ])
    const cluster = new DsqlCluster(options, baseServer, fleet)
    try {
      await cluster.#startJournal()
      await cluster.#addProcessors([...Array(options.processors ?? 2).keys()])
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  /** The adjudicator's socket, for processors in other processes. */
  get socketPath(): string {
    return join(this.baseServer.folder, 'adjudicator.sock')
  }

  get journalId(): string {
    return `${this.#journalId}`
  }

  /** Opens a session on a processor. @param settings start-up parameters, such as `user` */
  async session(index: number, settings: Readonly<Record<string, string>> = {}): Promise<ClusterSession> {
    const { processor, server } = this.processor(index)
    await processor.catchUp()
    const session = new ClusterSession(processor, await server.connect({ lock_timeout: '100ms', ...settings }))
    this.#sessions.push(session)
    return session
  }

  processor(index: number): ClusterProcessor<Catalog> {
    const found = this.processors[index]
    if (found === undefined) throw new RangeError(`there is no processor ${index}`)
    return found
  }

  /** Changes the schema with `PLAIN_CATALOG`. */
  async ddl(sql: string, index = 0): Promise<void> {
    const { processor } = this.processor(index)
    await processor.submit(await processor.catchUp(), { action: { changesSchema: true, payload: sql } })
  }

  /** Starts another adjudicator. @param earlier what happens to the present one: `fenced` leaves it running */
  async restartAdjudicator(earlier: 'closed' | 'fenced' = 'closed'): Promise<void> {
    if (earlier === 'closed') this.adjudicator.close()
    await this.#startAdjudicator()
  }

  /** Throws a processor away, and starts one on a copy of the base. */
  async replaceProcessor(index: number): Promise<void> {
    const { processor, server } = this.processor(index)
    processor.close()
    await server.remove()
    await this.#addProcessors([index])
  }

  /** Starts a new processor on the PostgreSQL of an earlier one. */
  async restartProcessor(index: number): Promise<void> {
    const { processor, server } = this.processor(index)
    processor.close()
    await this.#startProcessor(index, server)
  }

  async restartBase(): Promise<void> {
    this.base.close()
    await this.baseServer.kill()
    await this.baseServer.start()
    await this.#startBase()
  }

  /** Continues with the data of the base and a new journal, as a restored cluster does. */
  async restore(): Promise<void> {
    await this.base.catchUp()
    await this.#restore(() => this.#startBase())
  }

  /** Restores a cluster whose base has failed. @returns the errors of the starts that the replay has interrupted */
  async rescue(): Promise<Error[]> {
    await saveJournal(this.#serverOptions(this.baseServer), () => {})
    const errors: Error[] = []
    const startBase = (): Promise<void> =>
      this.#startBase().catch((error: Error) => (errors.push(error) < 10 ? startBase() : Promise.reject(error)))
    await this.#restore(startBase)
    return errors
  }

  async #restore(startBase: () => Promise<void>): Promise<void> {
    for (const { processor, server } of this.processors) {
      processor.close()
      await server.remove()
    }
    this.base.close()
    this.adjudicator.close()
    await this.#startJournal(startBase)
    await this.#addProcessors([...this.processors.keys()])
  }

  async stop(): Promise<void> {
    for (const { connection } of this.#sessions) connection.close()
    for (const part of [...this.processors.map((each) => each?.processor), this.base, this.adjudicator]) part?.close()
    this.#listener.close()
    this.#fleet?.close()
    await Promise.all([this.baseServer.remove(), ...this.processors.map((each) => each?.server.remove())])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #volumes(): Volumes {
    return this.#options.volumes?.() ?? (this.#fleet as LocalFleet).client().volumes
  }

  #watch<Part extends { readonly ended: Promise<Error | undefined> }>(part: Part): Part {
    void part.ended.then((error) => {
      if (error === undefined) return
      this.failures.push(error)
      ;(this.#options.log ?? console.log)(`a part of the DSQL cluster has ended: ${error.message}`)
    })
    return part
  }

  #serverOptions(server: PlainPostgres): ServerOptions & { readonly catalog: Catalog } {
    const { faults = {}, log = () => {}, catalog = () => PLAIN_CATALOG as Catalog } = this.#options
    const { journalId, socketPath } = this
    return { postgres: server.address, connect: () => connect(socketPath), journalId, catalog: catalog(), faults, log }
  }

  async #startJournal(startBase = () => this.#startBase()): Promise<void> {
    this.#journalId = await this.#volumes().create()
    await Promise.all([this.#startAdjudicator(), startBase()])
    if (!this.#listener.listening) await once(this.#listener.listen(this.socketPath), 'listening')
  }

  async #startAdjudicator(): Promise<void> {
    const { faults = {}, adjudicator } = this.#options
    this.journal = await VolumeJournal.open(this.#volumes(), this.#journalId)
    this.adjudicator = this.#watch(await AdjudicatorServer.start({ journal: this.journal, faults, ...adjudicator }))
  }

  async #startBase(): Promise<void> {
    this.base = this.#watch(await Base.start(this.#serverOptions(this.baseServer)))
  }

  /** Copies the files of the base while it is down, which gives the state of a branch: one that needs recovery. */
  async branchBase(count: number): Promise<PlainPostgres[]> {
    this.base.close()
    await this.baseServer.kill()
    const servers = await Promise.all(
      Array.from({ length: count }, () => PlainPostgres.create(PROCESSOR_SETTINGS, this.baseServer)),
    )
    await Promise.all([this.restartBase(), ...servers.map((server) => server.start())])
    return servers
  }

  async #addProcessors(indexes: readonly number[]): Promise<void> {
    const servers = await this.branchBase(indexes.length)
    await Promise.all(indexes.map((index, i) => this.#startProcessor(index, servers[i] as PlainPostgres)))
  }

  async #startProcessor(index: number, server: PlainPostgres): Promise<void> {
    const options = this.#serverOptions(server)
    const { limits = { rowsMax: LIMITS.transactionRows, bytesMax: LIMITS.transactionBytes } } = this.#options
    const processor = this.#watch(await Processor.start({ ...options, limits }))
    this.processors[index] = { processor, postgres: server.address, server, catalog: options.catalog }
  }
}
