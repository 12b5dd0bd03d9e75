/**
 * Verifies the tokens with which clients log in to DSQL clusters. A token is a request to the service `dsql`, presigned for an
 * endpoint, without its protocol: `HOST/?Action=DbConnectAdmin&X-Amz-...`
 */
import type { RegionAccounts } from '../../control/accounts/region-accounts.ts'
import { LIMITS } from '../../dsql/rules/limits.ts'
import type { DsqlCluster } from '../../records/clusters/cluster-records.ts'
import { dsqlArnOf } from '../../records/clusters/dsql-records.ts'
import { refusalOf } from '../calls/authorization.ts'
import { ApiError } from '../errors/api-error.ts'
import type { LoginDecision } from '../rds-db/login-server.ts'
import type { DatabaseLogin } from '../rds-db/login-token.ts'
import { readSignature } from '../signature/credentials.ts'
import { verifyRequest } from '../signature/verify.ts'

/**
 * Identities of other accounts need the permission of the cluster's policy as well.
 * @param hosts names and addresses of the cluster's endpoints
 */
export async function decideDsqlLogin(
  accounts: RegionAccounts,
  cluster: DsqlCluster,
  { user, token }: Pick<DatabaseLogin, 'user' | 'token'>,
  hosts: readonly string[],
  nowMs: number,
): Promise<LoginDecision> {
  const address = `https://${token}`
  if (!/^[^/?#\s]+\/\?[^#\s]+$/.test(token) || !URL.canParse(address)) return 'the password is not an IAM token'
  const { hostname, searchParams } = new URL(address)
  const host = token.slice(0, token.indexOf('/'))
  const owner = accounts.of(cluster.account).plane
  try {
    const request = { method: 'GET', url: token.slice(host.length), headers: { host }, body: new Uint8Array() }
    const { expiresSeconds } = readSignature(request.headers, searchParams)
    if (expiresSeconds === null || expiresSeconds > LIMITS.tokenValiditySeconds)
      return 'the token is valid for too long'
    const caller = await verifyRequest(request, {
      ...{ nowMs, region: owner.region, services: ['dsql'] },
      credential: (accessKey, session) => accounts.credential(accessKey, session, nowMs),
    })
    const action = user === 'admin' ? 'DbConnectAdmin' : 'DbConnect'
    if (searchParams.getAll('Action').join() !== action) return `this user needs a token for the action ${action}`
    if (!hosts.includes(hostname.replace(/^\[|\]$/g, ''))) return `the token is for another host, ${host}`
    const { principal } = caller.identity
    const plane = accounts.find(principal.account)?.plane
    if (plane === undefined) return 'the account of the token does not exist'
    const { policy } = cluster.dsql
    const refusal = refusalOf(
      // Load balancers hide the address of the client.
      { plane, accounts, caller, nowMs, origin: { address: undefined, userAgent: undefined, isSecure: true } },
      {
        ...{ action: `dsql:${action}`, resource: dsqlArnOf(owner, cluster.name) },
        policy: policy && { ...policy, type: 'resource' },
      },
    )
    return refusal?.message ?? { principalArns: [...new Set([principal.role ?? principal.arn, principal.arn])] }
  } catch (error) {
    if (error instanceof ApiError) return error.message
    throw error
  }
}
