/** Access to a key: its policy decides, together with the policies of the caller, or a grant. */

import { localAccountIds } from '../../../records/regions/paired-regions.ts'
import { localPrincipal } from '../../../services/iam/account-aliases.ts'
import { storedPrincipal } from '../../../services/iam/named-principals.ts'
import { allowsService } from '../../../services/iam/service-principals.ts'
import { aliases, type GrantRecord, grantsOf, type KeyRecord } from '../../../services/keys/key-records.ts'
import type { EncryptionContext, KeyService } from '../../../services/keys/key-service.ts'
import {
  type AccessContext,
  accessDenied,
  authorize,
  type ConditionKeys,
  foreignRefusal,
  ownerOfArn,
  refusalOf,
} from '../../calls/authorization.ts'

export interface KeyUse {
  /** `Decrypt` */
  readonly action: string
  readonly key: KeyRecord
  readonly encryptionContext?: EncryptionContext | undefined
  readonly keys?: ConditionKeys
}

/** The use of a key through another service. */
export interface ServiceKeyUse {
  readonly service: 'rds' | 'dsql' | 'logs' | 'secretsmanager' | 'sns'
  /** An id, an alias or an ARN. */
  readonly reference: string
  readonly action: string
  readonly encryptionContext?: EncryptionContext
  readonly keys?: ConditionKeys
}

const contextKeys = (context: EncryptionContext = {}): ConditionKeys => ({
  ...Object.fromEntries(Object.entries(context).map(([name, value]) => [`kms:EncryptionContext:${name}`, value])),
  ...(Object.keys(context).length > 0 && { 'kms:EncryptionContextKeys': Object.keys(context) }),
})

function meetsConstraints({ constraints }: GrantRecord, context: EncryptionContext = {}): boolean {
  const { EncryptionContextEquals: equals, EncryptionContextSubset: subset } = constraints ?? {}
  const contains = (wanted: EncryptionContext): boolean =>
    Object.entries(wanted).every(([name, value]) => Object.hasOwn(context, name) && context[name] === value)
  return (
    (subset === undefined || contains(subset)) &&
    (equals === undefined || (contains(equals) && Object.keys(equals).length === Object.keys(context).length))
  )
}

/** Returns a function that tells whether a grant names the caller, or the role of the caller's session. */
export function callerMatcher({ caller, plane }: AccessContext) {
  const { arn, id, roleId } = caller.identity.principal
  const { localId } = localAccountIds(plane.database.connection, plane.account)
  return (grant: GrantRecord, as: 'grantee' | 'retiring'): boolean => {
    const stored = grant[as] && storedPrincipal(grant[as], grant.principalIds)
    return stored !== undefined && [arn, id, roleId].includes(localPrincipal(stored, localId))
  }
}

/**
 * The built-in KMS of the account that has a key. The aliases of AWS's services are only for their own account, as their keys are
 * created when they are looked up.
 * @param reference an id, an alias or an ARN
 */
export function keysWith(context: AccessContext, reference = ''): KeyService {
  const { plane } = context
  return (reference.includes(':alias/aws/') ? plane : ownerOfArn(context, reference)).security.keys
}

/** @throws ApiError `AccessDenied` */
export function authorizeKey(context: AccessContext, service: KeyService, use: KeyUse): void {
  const { action, key, encryptionContext } = use
  const names = aliases(service.database).filter((each) => each.key === key.id)
  const arn = service.keyArn(key)
  const access = {
    action: `kms:${action}`,
    resource: arn,
    keys: {
      'kms:CallerAccount': context.plane.account,
      'kms:ResourceAliases': names.map(({ name }) => name),
      ...contextKeys(encryptionContext),
      ...use.keys,
    },
  }
  const policy = { document: key.policy, type: 'resource', ids: key.principalIds } as const
  const refusal = refusalOf(context, { ...access, policy, needsResourcePolicy: true })
  if (refusal === undefined) return
  const namesCaller = callerMatcher(context)
  const isGranted = grantsOf(service.database, key.id).some(
    (grant) =>
      namesCaller(grant, 'grantee') &&
      grant.operations.includes(action) &&
      // Describing a key has no encryption context.
      (action === 'DescribeKey' || meetsConstraints(grant, encryptionContext)),
  )
  if (refusal.isExplicit || !isGranted) throw accessDenied(refusal.message)
  // A grant replaces the key policy. An identity of another account needs its own policies as well.
  if (ownerOfArn(context, arn) !== context.plane) authorize(context, { ...access, isShared: true })
}

/** Callers need the right to use a key that users manage, as on AWS. @throws ApiError `AccessDenied`; KeyError `NotFoundException` */
export async function authorizeServiceKey(
  context: AccessContext,
  { service, reference, action, encryptionContext, keys: conditions }: ServiceKeyUse,
): Promise<void> {
  const { plane } = context
  const keys = keysWith(context, reference)
  const via = { ...conditions, 'kms:ViaService': `${service}.${plane.region}.amazonaws.com` }
  if (reference.startsWith('arn:') && !reference.startsWith(keys.arn(''))) {
    // Another KMS checks the credentials of this region instead, which are for the region's first account.
    if (plane.isMember && action !== 'Decrypt') throw foreignRefusal(context, `kms:${action}`, reference)
    // It does not know the caller, so the caller's denials are checked here.
    const known = { ...via, ...contextKeys(encryptionContext) }
    const refusal = refusalOf(context, { action: `kms:${action}`, resource: reference, keys: known })
    if (refusal?.isExplicit) throw accessDenied(refusal.message)
    return
  }
  if (keys === plane.security.keys) {
    const key = await keys.find(reference)
    if (key.manager === 'CUSTOMER') authorizeKey(context, keys, { action, key, encryptionContext, keys: via })
    return
  }
  try {
    authorizeKey(context, keys, { action, key: await keys.find(reference), encryptionContext, keys: via })
  } catch {
    throw foreignRefusal(context, `kms:${action}`, reference)
  }
}

/**
 * Whether the policy of a key of the caller's account lets a service use the key by itself.
 * @param sourceArn the resource to encrypt @throws KeyError `NotFoundException`
 */
export async function admitsService({ plane }: AccessContext, use: ServiceKeyUse, sourceArn: string): Promise<boolean> {
  const { service, reference, action, encryptionContext } = use
  const { account, region, database } = plane
  const { keys } = plane.security
  if (reference.startsWith('arn:') && !reference.startsWith(keys.arn(''))) return false
  const key = await keys.find(reference)
  const names = [`${service}.${region}.amazonaws.com`, `${service}.amazonaws.com`] as const
  const caller = { names, account, sourceArn, keys: contextKeys(encryptionContext) }
  return allowsService(
    key.policy,
    caller,
    `kms:${action}`,
    keys.keyArn(key),
    localAccountIds(database.connection, account),
  )
}
