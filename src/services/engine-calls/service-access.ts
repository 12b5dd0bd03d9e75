/** Checks what a cluster may do outside of the database: by the policies of its IAM role, or of a user's key. */
import { timingSafeEqual } from 'node:crypto'
import type { Service } from '../../engine/interface/sql-request.ts'
import { type AssociatedRole, associatedRoles } from '../../records/resources/associated-roles.ts'
import { UserError } from '../../system/user-error.ts'
import type { CallerIdentity, IdentityService } from '../iam/identity-service.ts'

interface Right {
  /** The feature whose role is used, as `AddRoleToDBCluster` names it. */
  readonly feature: string
  readonly action: string
}

const RIGHTS: Readonly<Record<Service, Right>> = {
  's3-import': { feature: 's3Import', action: 's3:GetObject' },
  's3-export': { feature: 's3Export', action: 's3:PutObject' },
  's3-load': { feature: 's3Import', action: 's3:GetObject' },
  's3-save': { feature: 's3Export', action: 's3:PutObject' },
  lambda: { feature: 'Lambda', action: 'lambda:InvokeFunction' },
}

/** An access key that a user has passed to an SQL function. */
export interface GivenKey {
  readonly id: string
  readonly secret: string
  readonly token: string | undefined
}

const isSameText = (a: string, b: string): boolean => {
  const [first, second] = [Buffer.from(a), Buffer.from(b)]
  return first.length === second.length && timingSafeEqual(first, second)
}

function callerWithKey(identities: IdentityService, { id, secret, token }: GivenKey): CallerIdentity {
  const found = identities.credential(id, token, Date.now())
  if (typeof found === 'string' || !isSameText(found.secret, secret))
    throw new UserError(`the access key ${id} does not exist in this region, or its secret is wrong`)
  return found.caller
}

function callerWithRole(
  identities: IdentityService,
  roles: readonly AssociatedRole[],
  feature: string,
  wanted: string | undefined,
): CallerIdentity {
  // Roles of MySQL clusters need no feature.
  const suitable = roles.filter((each) => each.feature === feature || each.feature === '')
  const role = wanted === undefined ? suitable[0] : suitable.find(({ arn }) => arn === wanted)
  if (role === undefined && wanted !== undefined)
    throw new UserError(`the IAM role ${wanted} is not associated with the cluster: add it with AddRoleToDBCluster`)
  if (role === undefined)
    throw new UserError(`the cluster has no IAM role for the feature ${feature}: add one with AddRoleToDBCluster`)
  const caller = identities.simulated(role.arn)
  if (caller === undefined) throw new UserError(`the IAM role ${role.arn} does not exist any more`)
  return caller
}

export interface ServiceUse {
  readonly service: Service
  /** The ARN of the object or function. */
  readonly resource: string
  /** @defaultValue the service's main action */
  readonly action?: string
  /** An access key that is used instead of a role. */
  readonly key?: GivenKey | undefined
  /** The ARN of the role, if the cluster has several for the service. */
  readonly role?: string | undefined
}

/** @param cluster its resource id @throws UserError unless it is allowed */
export function authorizeService(
  identities: IdentityService,
  cluster: string,
  { service, resource, action = RIGHTS[service].action, key, role }: ServiceUse,
): void {
  const caller =
    key === undefined
      ? callerWithRole(identities, associatedRoles(identities.database, cluster), RIGHTS[service].feature, role)
      : callerWithKey(identities, key)
  const decision = identities.decide(caller, { action, resource })
  if (!decision.isAllowed)
    throw new UserError(
      `${caller.principal.arn} is not authorized to perform ${action} on ${resource} ${decision.reason}`,
    )
}
