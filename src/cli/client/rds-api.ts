/**
 * The region's RDS API, called with AWS's SDK and the account's access key. Loading the SDK takes a tenth of a second, so
 * only commands that call the API load it.
 */
import type { DBClusterSnapshot, RDS } from '@aws-sdk/client-rds'
import type { Home } from '../../host/home/home.ts'
import { ask, STOPPING } from '../../region/commands/control-socket.ts'
import { messageOf, UserError } from '../../system/user-error.ts'
import { readAccessKey } from './credentials.ts'

/** An error of the API: its code and message. */
export class ApiRefusal extends UserError {
  readonly code: string
  constructor(code: string, cause: Error) {
    super(`${code}: ${messageOf(cause)}`, { cause })
    this.name = 'ApiRefusal'
    this.code = code
  }
}

/** The code in the response. The SDK names errors by their shapes, whose names differ from the codes. */
function errorCode(error: Error): string {
  return 'Code' in error && typeof error.Code === 'string' ? error.Code : error.name
}

/** Errors of a connection whose server has ended. */
const CONNECTION_LOST = ['ECONNREFUSED', 'ECONNRESET', 'EPIPE']

/** Where the region listens: `BOREALIS_API` may differ between its environment and ours. @throws UserError, NotRunning */
export async function apiAddressOf(home: Home): Promise<string> {
  const { api, state } = await ask(home, 'status', {})
  if (state === 'stopping') throw new UserError(STOPPING)
  if (api === null) throw new UserError('the region is starting: try again in a moment')
  return api
}

/** Returns the settings of a client of AWS's SDK, for any service. */
export async function clientSettings(home: Home) {
  const address = await apiAddressOf(home)
  const { id, secret, region } = await readAccessKey(home)
  return {
    endpoint: `http://${address}`,
    region,
    credentials: { accessKeyId: id, secretAccessKey: secret },
    // A retry of a request that succeeded would fail, because the resource exists.
    maxAttempts: 1,
  }
}

/** Explains the error of a request during which the region has ended, and returns others as they are. */
export const withLostRegion = (home: Home, error: unknown): unknown =>
  error instanceof Error && 'code' in error && CONNECTION_LOST.includes(`${error.code}`)
    ? new UserError(`the region ended before it responded: see ${home.logs}`, { cause: error })
    : error

/**
 * @returns what `body` returns
 * @throws ApiRefusal for the first error of the API
 */
export async function withApi<T>(home: Home, body: (rds: RDS) => Promise<T>): Promise<T> {
  const settings = await clientSettings(home)
  const sdk = await import('@aws-sdk/client-rds')
  const rds = new sdk.RDS(settings)
  try {
    return await body(rds)
  } catch (error) {
    if (error instanceof sdk.RDSServiceException) throw new ApiRefusal(errorCode(error), error)
    throw withLostRegion(home, error)
  } finally {
    rds.destroy()
  }
}

/** Reads all pages. @param cluster undefined: the snapshots of all clusters */
export async function listSnapshots(rds: RDS, cluster: string | undefined): Promise<DBClusterSnapshot[]> {
  const all = []
  for (let Marker: string | undefined, isLast = false; !isLast; isLast = Marker === undefined) {
    const page = await rds.describeDBClusterSnapshots({ DBClusterIdentifier: cluster, Marker })
    all.push(...(page.DBClusterSnapshots ?? []))
    Marker = page.Marker
  }
  return all
}
