/** A DSQL cluster in a real region, created through AWS's API. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { CreateClusterInput, DSQL } from '@aws-sdk/client-dsql'
import { DsqlSigner } from '@aws-sdk/dsql-signer'
import pg from 'pg'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { withDsql } from '../../../src/cli/clusters/dsql-api.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { PROCESSORS_TAG } from '../../../src/records/clusters/dsql-records.ts'
import { ask } from '../../../src/region/commands/control-socket.ts'
import type { DsqlClusterStatus } from '../../../src/region/messages/dsql-messages.ts'
import { until } from '../harness/waiting.ts'

/** `RegionHome`, or any other running region. */
interface RunningRegion {
  readonly root: string
}

/** Includes the installation of PostgreSQL. */
const READY_MS_MAX = 180_000

export class RegionDsqlCluster {
  readonly identifier: string
  readonly #region: RunningRegion
  #keys: ReturnType<typeof readAccessKey> | undefined

  constructor(region: RunningRegion, identifier: string) {
    this.#region = region
    this.identifier = identifier
  }

  /** Resolves when all of its processors accept clients. */
  static async create(
    region: RunningRegion,
    { processors = 2, ...input }: CreateClusterInput & { readonly processors?: number } = {},
  ): Promise<RegionDsqlCluster> {
    const tags = { [PROCESSORS_TAG]: `${processors}`, ...input.tags }
    const { identifier = '' } = await withDsql(homeAt(region.root), (dsql) =>
      dsql.createCluster({ deletionProtectionEnabled: false, ...input, tags }),
    )
    const cluster = new RegionDsqlCluster(region, identifier)
    await cluster.untilAvailable()
    return cluster
  }

  api<T>(body: (dsql: DSQL) => Promise<T>): Promise<T> {
    return withDsql(homeAt(this.#region.root), body)
  }

  /** Returns its endpoints, positions and process ids, as `borealis status --json` does. */
  async status(): Promise<DsqlClusterStatus> {
    const { dsqlClusters = [] } = await ask(homeAt(this.#region.root), 'status', {})
    const found = dsqlClusters.find(({ identifier }) => identifier === this.identifier)
    assert(found !== undefined, `there is no DSQL cluster ${this.identifier}`)
    return found
  }

  /** Waits until the base and all processors are available, and endpoints lead to them. */
  async untilAvailable(also: (status: DsqlClusterStatus) => boolean = () => true): Promise<DsqlClusterStatus> {
    const check = async (): Promise<DsqlClusterStatus | false> => {
      const status = await this.status()
      const instances = [status.base, ...status.processors]
      assert.notEqual(status.status, 'FAILED', JSON.stringify(instances))
      return (
        status.status === 'ACTIVE' && instances.every((each) => each?.state === 'available') && also(status) && status
      )
    }
    const status = await until(`the instances of ${this.identifier} are available`, check, READY_MS_MAX)
    await ask(homeAt(this.#region.root), 'published', {})
    return status
  }

  /** Returns a token of the region's first account, made by AWS's signer. It is valid for an hour. */
  async token(user = 'admin'): Promise<string> {
    this.#keys ??= readAccessKey(homeAt(this.#region.root))
    const [{ id, secret, region }, { endpoint }] = await Promise.all([this.#keys, this.status()])
    const credentials = { accessKeyId: id, secretAccessKey: secret }
    const signer = new DsqlSigner({ hostname: endpoint.dnsName, region, credentials, expiresIn: 3600 })
    return user === 'admin' ? signer.getDbConnectAdminAuthToken() : signer.getDbConnectAuthToken()
  }

  /** @param processor from 0; undefined: the endpoint of the cluster */
  async clientConfig(processor?: number, user = 'admin'): Promise<pg.ClientConfig> {
    const { endpoint, processors } = await this.status()
    const { host, port, dnsName } = (processor === undefined ? endpoint : processors[processor]) ?? assert.fail()
    const ssl = { ca: readFileSync(homeAt(this.#region.root).authorityCertificate, 'utf8'), servername: dnsName }
    return { host, port, ssl, user, password: await this.token(user), database: 'postgres' }
  }

  /** @see clientConfig */
  async connect(processor?: number, login: { readonly user?: string; readonly password?: string } = {}) {
    const client = new pg.Client({ ...(await this.clientConfig(processor, login.user)), ...login })
    client.on('error', () => {})
    await client.connect()
    return client
  }

  /** Runs one statement in a session of its own. @see clientConfig */
  async query(processor: number | undefined, text: string, values: readonly unknown[] = []): Promise<unknown[]> {
    const client = await this.connect(processor)
    try {
      return (await client.query(text, [...values])).rows
    } finally {
      await client.end()
    }
  }
}
