/** Starts the API on a free port for a region on fake hosts, and creates an AWS SDK client for it. */

import assert from 'node:assert/strict'
import { devNull } from 'node:os'
import { after, before } from 'node:test'
import { RDSClient } from '@aws-sdk/client-rds'
import { AWS_SERVICES } from '../../../src/api/aws-services.ts'
import { type ApiListenAddress, ApiServer, type ApiServerOptions } from '../../../src/api/server.ts'
import { NO_LINKS } from '../../../src/control/global/no-links.ts'
import type { RegionControl } from '../../../src/control/region-control.ts'
import { accessKeys, accountDatabase } from '../../../src/records/accounts/account.ts'
import type { MetricHistory } from '../../../src/services/metrics/metric-history.ts'
import type { Barrier } from '../../../src/system/barrier.ts'
import { UserError } from '../../../src/system/user-error.ts'
import { FakeRegion, type FakeRegionOptions } from '../fakes/fake-region.ts'
import type { Signing } from './signed-request.ts'

export type LoggedCall = Readonly<Record<string, unknown>>

export interface TestApi extends Signing, AsyncDisposable {
  readonly fake: FakeRegion
  readonly plane: RegionControl
  readonly metrics: MetricHistory
  readonly server: ApiServer
  readonly client: RDSClient
  /** Lines that the server logged. Only internal errors are logged, so it must stay empty. */
  readonly log: readonly string[]
  /** The log of calls. */
  readonly calls: readonly LoggedCall[]
}

export async function startApi(
  options: FakeRegionOptions = {},
  listen: ApiListenAddress & Pick<ApiServerOptions, 'secureContext' | 'measureHosts' | 'measureOwnHost'> = {
    host: '127.0.0.1',
    port: 0,
  },
  barrier?: Barrier,
): Promise<TestApi> {
  const fake = await FakeRegion.start(options)
  const { control: plane, parameters } = fake
  const { metrics } = plane.accounts.of(undefined)
  const log: string[] = []
  const calls: LoggedCall[] = []
  const stopped = new AbortController()
  const server = await ApiServer.start({
    plane,
    parameters,
    accounts: plane.accounts,
    services: options.services ?? AWS_SERVICES,
    links: options.control?.links ?? NO_LINKS,
    // Fake hosts have no database servers.
    databases: {
      stopped: stopped.signal,
      logFile: devNull,
      findWriter: () => 'unavailable',
      openEarlier: () => Promise.reject(new UserError('fake hosts keep no data')),
    },
    ...listen,
    barrier,
    log: (line) => log.push(line),
    logCall: (line) => calls.push(JSON.parse(line)),
  })
  const key = accessKeys(accountDatabase(plane.database, undefined))[0] ?? { id: '', secret: '' }
  const credentials = { accessKeyId: key.id, secretAccessKey: key.secret }
  const endpoint = `http://${server.address}`
  const client = new RDSClient({
    endpoint,
    region: plane.region,
    credentials,
    maxAttempts: 1,
    disableClockSkewCorrection: true,
  })
  return {
    fake,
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
      stopped.abort()
      await server.stop()
      await fake[Symbol.asyncDispose]()
    },
  }
}

/** Starts one API for all tests of a suite. The suite fails if the server or the control plane logged an error. */
export function suiteApi(options: FakeRegionOptions = {}): TestApi {
  const api = {} as TestApi
  before(async () => {
    Object.assign(api, await startApi(options))
  })
  after(async () => {
    const errors = [...api.log, ...api.fake.errors]
    await api[Symbol.asyncDispose]()
    assert.deepEqual(errors, [])
  })
  return api
}
