/**
 * Verifies the tokens with which users of IAM log in to databases. A token is a request to the service `rds-db`, presigned for an
 * endpoint, without its protocol: `HOST:PORT/?Action=connect&DBUser=app&X-Amz-...`
 */

import type { ControlPlane } from '../../control/interface/control-plane.ts'
import type { CallerIdentity } from '../../services/iam/identity-service.ts'
import { ApiError } from '../errors/api-error.ts'
import { readSignature } from '../signature/credentials.ts'
import { verifyRequest } from '../signature/verify.ts'

export interface DatabaseLogin {
  /** Resource id of the cluster or DB proxy. */
  readonly cluster: string
  readonly user: string
  readonly token: string
  /** Set if a pool has accepted the token earlier. It may have expired since, and its endpoint may have been renamed. */
  readonly isSession?: boolean
  /** `ClusterRecord.predecessors` */
  readonly predecessors?: readonly string[] | undefined
}

const SERVICE = 'rds-db'
/** AWS's tools make tokens that are valid for 15 minutes. */
const VALID_SECONDS_MAX = 900

type LoginPlane = Pick<ControlPlane, 'region' | 'account' | 'security'>

/** @returns why the policies of an identity do not let it log in; undefined: they do */
export function refusalOfIdentity(
  plane: LoginPlane,
  identity: CallerIdentity,
  { cluster, user, predecessors = [] }: Omit<DatabaseLogin, 'token'>,
): string | undefined {
  const arnOf = (id: string): string => `arn:aws:rds-db:${plane.region}:${plane.account}:dbuser:${id}/${user}`
  const decisions = [cluster, ...predecessors].map((id) =>
    plane.security.identities.decide(identity, { action: 'rds-db:connect', resource: arnOf(id) }),
  )
  const isDenied = decisions.some((each) => !each.isAllowed && each.isExplicit)
  if (!isDenied && decisions.some(({ isAllowed }) => isAllowed)) return undefined
  return `${identity.principal.arn} is not authorized to perform rds-db:connect on ${arnOf(cluster)}`
}

/**
 * @param hosts names and addresses of the cluster's endpoints; `HOST:PORT` for one that is valid only with that port
 * @returns why the login is refused; undefined: it is allowed
 */
export async function refusalOfLogin(
  plane: LoginPlane,
  { cluster, user, token, predecessors, isSession = false }: DatabaseLogin,
  hosts: ReadonlySet<string>,
  nowMs: number,
): Promise<string | undefined> {
  const address = `https://${token}`
  if (!/^[^/?#\s]+\/\?[^#\s]+$/.test(token) || !URL.canParse(address)) return 'the password is not an IAM token'
  const { hostname, searchParams } = new URL(address)
  const host = token.slice(0, token.indexOf('/'))
  const { identities } = plane.security
  try {
    const request = { method: 'GET', url: token.slice(host.length), headers: { host }, body: new Uint8Array() }
    const { expiresSeconds, dateMs } = readSignature(request.headers, searchParams)
    if (expiresSeconds === null || expiresSeconds > VALID_SECONDS_MAX) return 'the token is valid for too long'
    const loginMs = isSession ? dateMs : nowMs
    const { identity } = await verifyRequest(request, {
      nowMs: loginMs,
      region: plane.region,
      services: [SERVICE],
      credential: (accessKey, session) => identities.credential(accessKey, session, loginMs),
    })
    if (searchParams.get('Action') !== 'connect' || searchParams.get('DBUser') !== user)
      return 'the token is for another user'
    if (!isSession && !hosts.has(hostname.replace(/^\[|\]$/g, '').toLowerCase()) && !hosts.has(host.toLowerCase()))
      return `the token is for another host, ${host}`
    return refusalOfIdentity(plane, identity, { cluster, user, predecessors })
  } catch (error) {
    if (error instanceof ApiError) return error.message
    throw error
  }
}
