/**
 * Access to `/metrics`, which has the clusters of all accounts: in a region with one account every client that reaches the API,
 * otherwise the root user of the first account, with an access key as user name and password.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { RegionAccounts } from '../control/accounts/region-accounts.ts'
import { accessKeys } from '../records/accounts/account.ts'
import { KeyError } from '../records/sealing/key-error.ts'
import type { HttpResponse } from './calls/service.ts'

/** The rule in a form that hosts may store. */
export interface MetricsAccess {
  /** The SHA-256 of each accepted `USER:PASSWORD`, in hexadecimal; null: every client is accepted. */
  readonly digests: readonly string[] | null
}

/** @throws KeyError while the secrets of a region with several accounts cannot be decrypted */
export function metricsAccessOf(accounts: RegionAccounts): MetricsAccess {
  if (accounts.members().length === 0) return { digests: null }
  const keys = accessKeys(accounts.of(undefined).plane.database)
  return { digests: keys.map(({ id, secret }) => hash('sha256', `${id}:${secret}`)) }
}

/** @param authorization the header of the request */
export function mayReadMetrics({ digests }: MetricsAccess, authorization = ''): boolean {
  if (digests === null) return true
  const [, given = ''] = /^Basic ([\w+/=]+)$/i.exec(authorization) ?? []
  const digest = hash('sha256', Buffer.from(given, 'base64'), 'buffer')
  return digests.some((each) => timingSafeEqual(Buffer.from(each, 'hex'), digest))
}

export const METRICS_REFUSAL: HttpResponse = {
  status: 401,
  contentType: 'text/plain',
  headers: { 'www-authenticate': 'Basic realm="metrics"' },
  body: 'This region has several accounts: use an access key of the first one as user name and password.\n',
}

/** @returns undefined if the client may read the metrics */
export function metricsRefusal(accounts: RegionAccounts, authorization: string | undefined): HttpResponse | undefined {
  try {
    return mayReadMetrics(metricsAccessOf(accounts), authorization) ? undefined : METRICS_REFUSAL
  } catch (error) {
    if (!(error instanceof KeyError)) throw error
    // The error's message is not for unknown clients.
    return { status: 503, contentType: 'text/plain', body: 'Access keys cannot be decrypted: see borealis status.\n' }
  }
}
