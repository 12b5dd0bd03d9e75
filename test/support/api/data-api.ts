/** Clusters with the Data API in a real region, and clients for them. */
import assert from 'node:assert/strict'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { type ExecuteStatementRequest, type Field, RDSData } from '@aws-sdk/client-rds-data'
import { readAccessKey } from '../../../src/cli/client/credentials.ts'
import { homeAt } from '../../../src/host/home/home.ts'
import { until } from '../harness/waiting.ts'
import type { RegionHome } from '../region/region-home.ts'
import { type Signing, signer } from './signed-request.ts'

export const DATABASE = 'shop'
const START_MS_MAX = 240_000

export const ENGINES = { PostgreSQL: 'aurora-postgresql', MySQL: 'aurora-mysql' } as const
export type EngineName = keyof typeof ENGINES

export interface RawResponse {
  readonly status: number
  readonly error: string | undefined
  readonly text: string
}

/** Sends JSON as it is: the SDK rounds large integers, and leaves out members that it does not know. */
export async function postJson(
  api: Signing,
  path: string,
  body: string | object,
  service = 'rds-data',
): Promise<RawResponse> {
  const { host, hostname } = new URL(api.endpoint)
  const json = typeof body === 'string' ? body : JSON.stringify(body)
  const unsigned = { method: 'POST', protocol: 'http:', hostname, path, body: json }
  const { headers } = await signer(api, { service }).sign({
    ...unsigned,
    headers: { host, 'content-type': 'application/json' },
  })
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
  request(`${api.endpoint}${path}`, { method: 'POST', headers, agent: false }, resolve).once('error', reject).end(json)
  const response = await promise
  const error = response.headers['x-amzn-errortype']
  return { status: response.statusCode ?? 0, error: error && `${error}`, text: await text(response) }
}

/** Returns the options for clients of AWS's SDK. They repeat no request, and keep no connection. */
export const clientOptions = ({ endpoint, region, credentials }: Signing) => ({
  ...{ endpoint, region, credentials, maxAttempts: 1 },
  requestHandler: { httpAgent: { keepAlive: false, maxSockets: 200 } },
})

export async function signingOfHome(home: RegionHome): Promise<Signing> {
  const { id, secret, region } = await readAccessKey(homeAt(home.root))
  const { api } = await home.status()
  return { endpoint: `http://${api}`, region, credentials: { accessKeyId: id, secretAccessKey: secret } }
}

export const plainValue = (field: Field): unknown => (field.isNull ? null : Object.values(field)[0])

export class DataApiCluster {
  readonly name: string
  readonly api: Signing
  readonly client: RDSData
  /** The members that all operations need. */
  readonly target: { readonly resourceArn: string; readonly secretArn: string }

  constructor(name: string, api: Signing, target: DataApiCluster['target']) {
    this.name = name
    this.api = api
    this.client = new RDSData(clientOptions(api))
    this.target = target
  }

  /** Creates a cluster whose master user, `chief`, has a managed secret. */
  static async create(home: RegionHome, name: string, engine: EngineName, instances = 1): Promise<DataApiCluster> {
    const cluster = { DBClusterIdentifier: name, Engine: ENGINES[engine] }
    const target = await home.api(async (rds) => {
      const master = { MasterUsername: 'chief', ManageMasterUserPassword: true }
      const created = await rds.createDBCluster({
        ...cluster,
        ...master,
        DatabaseName: DATABASE,
        EnableHttpEndpoint: true,
      })
      for (let number = 1; number <= instances; number++)
        await rds.createDBInstance({
          ...cluster,
          DBInstanceIdentifier: `${name}-${number}`,
          DBInstanceClass: 'db.t4g.micro',
        })
      const { DBClusterArn = '', MasterUserSecret } = created.DBCluster ?? {}
      return { resourceArn: DBClusterArn, secretArn: MasterUserSecret?.SecretArn ?? '' }
    })
    const isAvailable = async (): Promise<boolean> =>
      (await home.status()).instances.filter((each) => each.cluster === name && each.state === 'available').length ===
      instances
    await until(`the instances of ${name}`, isAvailable, START_MS_MAX)
    return new DataApiCluster(name, await signingOfHome(home), target)
  }

  execute(sql: string, more: Partial<ExecuteStatementRequest> = {}) {
    return this.client.executeStatement({ ...this.target, database: DATABASE, sql, ...more })
  }

  async rows(sql: string, more: Partial<ExecuteStatementRequest> = {}): Promise<unknown[][]> {
    const { records } = await this.execute(sql, more)
    assert(records !== undefined, `no result set: ${sql}`)
    return records.map((row) => row.map(plainValue))
  }

  async begin(): Promise<{ transactionId: string }> {
    const { transactionId = '' } = await this.client.beginTransaction({ ...this.target, database: DATABASE })
    return { transactionId }
  }

  async end(how: 'commit' | 'rollback', transaction: { transactionId: string }): Promise<string | undefined> {
    return (await this.client[`${how}Transaction`]({ ...this.target, ...transaction })).transactionStatus
  }

  /** Sends `ExecuteStatement` without the SDK. @param more further members, or their JSON without the braces */
  post(sql: string, more: object | string = {}): Promise<RawResponse> {
    const members = { ...this.target, database: DATABASE, sql }
    const body = typeof more === 'string' ? `${JSON.stringify(members).slice(0, -1)},${more}}` : { ...members, ...more }
    return postJson(this.api, '/Execute', body)
  }
}
