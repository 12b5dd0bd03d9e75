/** Starts the API on a free port with an in-memory control plane, and creates an AWS SDK client for it. */
import assert from 'node:assert/strict'
import { after, before } from 'node:test'
import { RDSClient } from '@aws-sdk/client-rds'
import { ApiServer } from '../src/api/server.ts'
import type { FamilyParameters } from '../src/cluster/parameters/engine-parameters.ts'
import { parameterDefinitions } from '../src/engine/postgres/catalog/parameter-definitions.ts'
import type { EngineParameter } from '../src/engine/postgres/parameters/engine-parameter.ts'
import { accessKeys } from '../src/records/accounts/account.ts'
import type { MetricHistory } from '../src/services/metrics/metric-history.ts'
import { engineParameter as parameter } from './engine-parameter.ts'
import { MemoryControlPlane, type MemoryOptions } from './memory-control-plane.ts'
import type { Signing } from './signed-request.ts'

/** A few parameters of PostgreSQL, and enough meaningless ones to fill more than one page of results. */
const PARAMETERS: readonly EngineParameter[] = [
  parameter('fsync', { type: 'bool', context: 'sighup', defaultValue: 'on' }),
  parameter('log_statement', { type: 'enum', choices: ['none', 'ddl', 'mod', 'all'], defaultValue: 'none' }),
  parameter('max_connections', { context: 'postmaster', least: '1', most: '262143', defaultValue: '100' }),
  parameter('shared_preload_libraries', { type: 'string', context: 'postmaster' }),
  parameter('timezone', { type: 'string' }),
  parameter('work_mem', { unit: 'kB', least: '64', most: '2147483647', defaultValue: '4096' }),
  ...Array.from({ length: 150 }, (_, i) => parameter(`x${`${i}`.padStart(3, '0')}`, { least: '0', most: '9' })),
]

/** Does not ask an engine to check values; `test/processes/untimed/parameter-catalog.test.ts` does. */
const parameters: FamilyParameters = {
  definitions: async (family) => parameterDefinitions(family.endsWith('16') ? 16 : 17, PARAMETERS),
  findInvalidValue: async (_, values) => {
    const name = [...values.keys()].find((each) => values.get(each) === 'Nowhere')
    return name === undefined ? undefined : { name, reason: 'there is no such place' }
  },
}

export type LoggedCall = Readonly<Record<string, unknown>>

export interface TestApi extends Signing, AsyncDisposable {
  readonly plane: MemoryControlPlane
  readonly metrics: MetricHistory
  readonly server: ApiServer
  readonly client: RDSClient
  /** Lines that the server logged. Only internal errors are logged, so it must stay empty. */
  readonly log: readonly string[]
  /** The log of calls. */
  readonly calls: readonly LoggedCall[]
}

export async function startApi(options: MemoryOptions = {}): Promise<TestApi> {
  const plane = new MemoryControlPlane(options)
  const { metrics } = plane.accounts.of(undefined)
  const log: string[] = []
  const calls: LoggedCall[] = []
  const server = await ApiServer.start({
    plane,
    parameters,
    accounts: plane.accounts,
    host: '127.0.0.1',
    port: 0,
    log: (line) => log.push(line),
    logCall: (line) => calls.push(JSON.parse(line)),
    ...(options.now === undefined ? {} : { now: options.now }),
  })
  const key = accessKeys(plane.database)[0] ?? { id: '', secret: '' }
  const credentials = { accessKeyId: key.id, secretAccessKey: key.secret }
  const endpoint = `http://${server.address}`
  const client = new RDSClient({ endpoint, region: plane.region, credentials, maxAttempts: 1 })
  return {
    plane,
    metrics,
    server,
    endpoint,
    region: plane.region,
    credentials,
    client,
    log,
    calls,
    async [Symbol.asyncDispose]() {
      client.destroy()
      await server.stop()
      plane.close()
    },
  }
}

/** Starts one API for all tests of a suite. The suite fails if the server logged an error. */
export function suiteApi(options: MemoryOptions = {}): TestApi {
  const api = {} as TestApi
  before(async () => {
    Object.assign(api, await startApi(options))
  })
  after(async () => {
    assert.deepEqual(api.log, [])
    await api[Symbol.asyncDispose]()
  })
  return api
}
