/**
 * Access to `/metrics`, which has the clusters of all accounts: in a region with one account every client that reaches the API,
 * otherwise the root user of the first account, with an access key as user name and password.
 */
import { hash, timingSafeEqual } from 'node:crypto'
import type { RegionAccounts } from '../control/accounts/region-accounts.ts'

const isSame = (a: string, b: string): boolean =>
  timingSafeEqual(hash('sha256', a, 'buffer'), hash('sha256', b, 'buffer'))

/** @param authorization the header of the request */
export function mayReadMetrics(accounts: RegionAccounts, authorization = '', nowMs: number): boolean {
  if (accounts.members().length === 0) return true
  const [, given = ''] = /^Basic ([\w+/=]+)$/i.exec(authorization) ?? []
  const [accessKey = '', ...secret] = Buffer.from(given, 'base64').toString().split(':')
  const credential = accounts.of(undefined).security.identities.credential(accessKey, undefined, nowMs)
  return (
    typeof credential !== 'string' && credential.caller.of === 'root' && isSame(credential.secret, secret.join(':'))
  )
}
