/** A DSQL cluster with the real catalog. Its sessions bypass the endpoint, so that tests also reach what the dialect refuses. */
import { loadModule, parseSync } from 'libpg-query'
import { Catalog } from '../../../../src/dsql/catalog/catalog.ts'
import type { CatalogServices } from '../../../../src/dsql/catalog/catalog-services.ts'
import type { DdlRequest, PreparedDdl } from '../../../../src/dsql/catalog/definitions.ts'
import type { TextRow } from '../../../../src/dsql/interface/transaction.ts'
import { ADMIN_ROLE } from '../../../../src/dsql/rules/limits.ts'
import { type ClusterSession, DsqlCluster } from '../../../support/dsql/dsql-cluster.ts'

function requestOf(text: string): DdlRequest {
  const sql = text.replace(' ASYNC ', ' ')
  return { kind: 'ddl', text: sql, tree: parseSync(sql).stmts![0]!.stmt!, isAsync: sql !== text }
}

export class CatalogSession {
  readonly session: ClusterSession
  readonly #services: CatalogServices

  constructor(session: ClusterSession, services: CatalogServices) {
    this.session = session
    this.#services = services
  }

  /** Runs SQL in a transaction of its own. */
  run(sql: string): Promise<readonly TextRow[]> {
    return this.session.run(sql)
  }

  /** Returns the first column of all rows. */
  async values(sql: string): Promise<(string | null)[]> {
    return (await this.run(sql)).map(([value = null]) => value)
  }

  /** Begins a transaction and tries DDL in it. */
  async prepare(statement: string | DdlRequest): Promise<Omit<PreparedDdl, 'commit'> & { commit(): Promise<void> }> {
    const transaction = await this.session.begin()
    const request = typeof statement === 'string' ? requestOf(statement) : statement
    try {
      const prepared = await this.#services.define(request, this.session.connection)
      return { ...prepared, commit: () => prepared.commit(transaction) }
    } catch (error) {
      await transaction.rollback()
      throw error
    }
  }

  /** Commits each statement by itself. @returns the job of the last one */
  async ddl(...statements: readonly (string | DdlRequest)[]): Promise<string | undefined> {
    let jobId: string | undefined
    for (const statement of statements) {
      const prepared = await this.prepare(statement)
      await prepared.commit()
      jobId = prepared.jobId
    }
    return jobId
  }
}

export class CatalogCluster {
  readonly cluster: DsqlCluster<Catalog>
  readonly services: CatalogServices[] = []

  private constructor(cluster: DsqlCluster<Catalog>) {
    this.cluster = cluster
  }

  static async start(): Promise<CatalogCluster> {
    const [cluster] = await Promise.all([DsqlCluster.start({ catalog: () => new Catalog() }), loadModule()])
    const started = new CatalogCluster(cluster)
    await started.restartServices()
    return started
  }

  async connect(index: number, settings: Readonly<Record<string, string>> = {}): Promise<CatalogSession> {
    const session = await this.cluster.session(index, {
      user: ADMIN_ROLE,
      lock_timeout: '0',
      search_path: '"$user", public',
      ...settings,
    })
    return new CatalogSession(session, this.services[index]!)
  }

  /** Throws a processor away, and starts one on a copy of the base. */
  async replaceProcessor(index: number): Promise<void> {
    this.services[index]?.close()
    await this.cluster.replaceProcessor(index)
    await this.#startServices(index)
  }

  async restartServices(): Promise<void> {
    for (const services of this.services) services.close()
    await Promise.all([this.#startServices(0), this.#startServices(1)])
  }

  async stop(): Promise<void> {
    for (const services of this.services) services.close()
    await this.cluster.stop()
  }

  async #startServices(index: number): Promise<void> {
    const { catalog, processor, postgres } = this.cluster.processor(index)
    this.services[index] = await catalog.startServices({ processor, postgres })
  }
}
