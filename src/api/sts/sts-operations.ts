/** Identifies callers, and creates temporary credentials. Loaded at the first request. */

import type {
  AssumeRoleRequest,
  AssumeRoleResponse,
  Credentials,
  GetAccessKeyInfoRequest,
  GetAccessKeyInfoResponse,
  GetCallerIdentityResponse,
  GetSessionTokenRequest,
  GetSessionTokenResponse,
} from '@aws-sdk/client-sts'
import * as client from '@aws-sdk/client-sts'
import type { ControlPlane } from '../../control/interface/control-plane.ts'
import { identity } from '../../services/iam/identity-records.ts'
import { PolicyError, parsePolicy } from '../../services/iam/policy-document.ts'
import { createSession, type Session } from '../../services/iam/session-tokens.ts'
import { accessDenied, authorize, ownerOfArn, refusalOf, requestedTagKeys } from '../calls/authorization.ts'
import type { Operations, RequestContext } from '../calls/service.ts'
import { fromTagList, TAGS_MAX, toTagMap } from '../calls/tag-rules.ts'
import { ApiError } from '../errors/api-error.ts'
import { queryResponder } from '../protocols/query-protocol.ts'
import { operationShapes } from '../query/shapes.ts'

/** Seconds, as on AWS. */
const SESSION = { min: 900, max: 129_600, default: 43_200 }
const ROOT_SESSION_MAX = 3600
const ROLE_SESSION = { min: 900, default: 3600, chainedMax: 3600 }
const POLICIES_MAX = 10
const POLICY_CHARS_MAX = 2048

const invalid = (message: string): ApiError => new ApiError('ValidationError', 400, message)

function parseDuration(given: number, min: number, max: number): number {
  if (!Number.isInteger(given) || given < min || given > max)
    throw invalid(`DurationSeconds must be between ${min} and ${max}.`)
  return given
}

/** @param owner whose user or role gets the credentials */
function create(
  { nowMs }: RequestContext,
  owner: ControlPlane,
  seconds: number,
  of: Omit<Session, 'accessKeyId' | 'secretAccessKey' | 'issuedMs' | 'expiresMs'>,
) {
  const { session, token } = createSession(owner.database, {
    ...of,
    issuedMs: nowMs,
    expiresMs: nowMs + seconds * 1000,
  })
  const credentials: Credentials = {
    AccessKeyId: session.accessKeyId,
    SecretAccessKey: session.secretAccessKey,
    SessionToken: token,
    Expiration: new Date(session.expiresMs),
  }
  return credentials
}

/** Needs no permission, as on AWS. */
function getCallerIdentity(_: object, { plane, caller: { identity: who } }: RequestContext): GetCallerIdentityResponse {
  return { UserId: who.userId, Account: plane.account, Arn: who.principal.arn }
}

/** Needs no permission either. An unknown key may be one that was deleted. */
function getAccessKeyInfo(
  { AccessKeyId: key = '' }: GetAccessKeyInfoRequest,
  { plane, accounts, nowMs }: RequestContext,
): GetAccessKeyInfoResponse {
  const found = accounts.credential(key, undefined, nowMs)
  return { Account: typeof found === 'string' ? plane.account : found.caller.principal.account }
}

function getSessionToken(input: GetSessionTokenRequest, context: RequestContext): GetSessionTokenResponse {
  const { of, record, session } = context.caller.identity
  if (session !== undefined || of === 'role') throw accessDenied('Cannot call GetSessionToken with session credentials')
  if (input.SerialNumber !== undefined || input.TokenCode !== undefined)
    throw accessDenied('MultiFactorAuthentication failed: this region has no MFA devices.')
  const max = of === 'root' ? ROOT_SESSION_MAX : SESSION.max
  const seconds = parseDuration(input.DurationSeconds ?? Math.min(SESSION.default, max), SESSION.min, max)
  const owner = of === 'root' ? { of, name: '', id: '' } : { of, name: record?.name ?? '', id: record?.id ?? '' }
  return { Credentials: create(context, context.plane, seconds, owner) }
}

function sessionPolicies(input: AssumeRoleRequest, plane: ControlPlane): readonly string[] | undefined {
  const { Policy: inline, PolicyArns: arns = [] } = input
  if (inline === undefined && arns.length === 0) return undefined
  if (arns.length > POLICIES_MAX) throw invalid(`A session can have at most ${POLICIES_MAX} managed policies.`)
  if ((inline?.length ?? 0) > POLICY_CHARS_MAX)
    throw invalid(`A session policy can have at most ${POLICY_CHARS_MAX} characters.`)
  const managed = arns.map(({ arn = '' }) => {
    const document = plane.security.identities.managedDocument(arn)
    if (document === undefined) throw invalid(`Policy ${arn.slice(0, 256)} does not exist.`)
    return document
  })
  try {
    if (inline !== undefined) parsePolicy(inline, 'identity')
  } catch (error) {
    if (error instanceof PolicyError) throw new ApiError('MalformedPolicyDocument', 400, error.message)
    throw error
  }
  return inline === undefined ? managed : [inline, ...managed]
}

const notAuthorized = ({ caller }: RequestContext, role: string): ApiError =>
  accessDenied(
    `User: ${caller.identity.principal.arn} is not authorized to perform: sts:AssumeRole on resource: ${role.slice(0, 2048)}`,
  )

function assumeRole(input: AssumeRoleRequest, context: RequestContext): AssumeRoleResponse {
  const { RoleArn: arn = '', RoleSessionName: sessionName = '', ExternalId: externalId } = input
  const { plane, caller } = context
  if (!/^[\w+=,.@-]{2,64}$/.test(sessionName))
    throw invalid('RoleSessionName must have 2 to 64 letters, digits, or any of _+=,.@-')
  const tags = fromTagList(input.Tags ?? [])
  if (tags.length > TAGS_MAX || tags.some(({ key, value }) => key === '' || key.length > 128 || value.length > 256))
    throw invalid(
      `A session can have at most ${TAGS_MAX} tags, with keys of 1 to 128 and values of up to 256 characters.`,
    )
  if (caller.identity.of === 'root') throw accessDenied('Roles may not be assumed by root accounts.')
  const owner = ownerOfArn(context, arn)
  const { identities } = owner.security
  const role = identity(owner.database, 'role', arn.slice(arn.lastIndexOf('/') + 1))
  // As on AWS, the answer does not reveal whether a role exists.
  if (role?.role === undefined || identities.arn('role', role) !== arn) throw notAuthorized(context, arn)
  const policy = { document: role.role.trust, type: 'trust', ids: role.role.principalIds } as const
  const keys = { 'sts:ExternalId': externalId, 'sts:RoleSessionName': sessionName, ...requestedTagKeys(tags) }
  for (const action of ['sts:AssumeRole', ...(tags.length > 0 ? ['sts:TagSession'] : [])]) {
    const access = { action, resource: arn, keys, policy, needsResourcePolicy: true }
    if (owner === plane) authorize(context, access)
    else if (refusalOf(context, access) !== undefined) throw notAuthorized(context, arn)
  }
  const isChained = caller.identity.of === 'role'
  const max = isChained ? ROLE_SESSION.chainedMax : role.role.maxSessionSeconds
  const seconds = parseDuration(input.DurationSeconds ?? ROLE_SESSION.default, ROLE_SESSION.min, max)
  const policies = sessionPolicies(input, owner)
  return {
    Credentials: create(context, owner, seconds, {
      of: 'role',
      name: role.name,
      id: role.id,
      sessionName,
      ...(policies && { policies }),
      tags: toTagMap(tags),
    }),
    AssumedRoleUser: {
      AssumedRoleId: `${role.id}:${sessionName}`,
      Arn: `arn:aws:sts::${owner.account}:assumed-role/${role.name}/${sessionName}`,
    },
  }
}

type AnyOperation = (input: object, context: RequestContext) => object

const OPERATIONS: ReadonlyMap<string, AnyOperation> = new Map(
  Object.entries({
    AssumeRole: assumeRole as AnyOperation,
    GetAccessKeyInfo: getAccessKeyInfo as AnyOperation,
    GetCallerIdentity: getCallerIdentity,
    GetSessionToken: getSessionToken,
  }),
)

const STS: Operations = {
  shapes: operationShapes(client),
  async run(name, input, context) {
    const operation = OPERATIONS.get(name)
    if (operation === undefined)
      throw new ApiError('InvalidAction', 400, `The action ${name} is not supported in this region.`)
    return operation(input, context)
  },
}

export const responder = queryResponder(
  { version: '2011-06-15', namespace: 'https://sts.amazonaws.com/doc/2011-06-15/' },
  STS,
)
