/** Decides whether a request is allowed, by AWS's rules for requests within one account and between two. Pure. */
import { holds, isNegated } from './condition-operators.ts'
import type { Policy, Selection, Statement } from './policy-document.ts'
import { matchesAction, matchesArn, patternOf, type RequestContext } from './policy-matching.ts'

/** The sender of a request. */
export interface Principal {
  readonly account: string
  /** The ARN of the root user, an IAM user, or the session of a role. */
  readonly arn: string
  /** The role of a session. */
  readonly role?: string
  /** The unique id of the user or the session, and that of a session's role. */
  readonly id?: string
  readonly roleId?: string
}

export interface AccessRequest {
  readonly principal: Principal
  /** `rds:DeleteDBCluster` */
  readonly action: string
  /** An ARN, or `*` for operations without a resource. */
  readonly resource: string
  readonly context: RequestContext
  /** Prefixes of condition keys whose values are not known. What depends on them holds in a denial, and not in a grant. */
  readonly unknownKeys?: readonly string[] | undefined
  /** Returns the resource, or the value of a condition key, with the ids that its account has in paired regions. */
  readonly aliasesOf?: (value: string, key?: string) => readonly string[]
}

export interface ApplicablePolicies {
  readonly identity: readonly Policy[]
  /** The most that the policies of the identity can allow. */
  readonly boundary?: Policy | undefined
  /** The most that a session can do; undefined: as much as its role or user. */
  readonly session?: readonly Policy[] | undefined
  readonly resource?: Policy | undefined
  /**
   * Whether the resource's policy must allow every access, at least to the account (keys, and trust policies of roles).
   * Otherwise an identity's policy is enough.
   */
  readonly needsResourcePolicy?: boolean
  /** Whether a policy of the identity must always allow it as well, because the resource belongs to another account. */
  readonly needsBoth?: boolean
}

export type AccessDecision =
  | { readonly isAllowed: true }
  /** The end of AWS's message: `because no identity-based policy allows the rds:DeleteDBCluster action`. */
  | { readonly isAllowed: false; readonly isExplicit: boolean; readonly reason: string }

const selects = ({ values, isInverted }: Selection, matches: (value: string) => boolean): boolean =>
  values.some(matches) !== isInverted

/** Whether a statement applies to a request, apart from its principal. */
function applies(
  statement: Statement,
  { hasVariables }: Policy,
  { action, resource, context, unknownKeys = [], aliasesOf }: AccessRequest,
): boolean {
  const variables = hasVariables ? context : null
  // Resources and the values of conditions can contain keys as variables.
  const isUnknown = (texts: readonly string[]): boolean =>
    unknownKeys.some((prefix) => texts.some((each) => each.toLowerCase().includes(prefix.toLowerCase())))
  const { resources, effect } = statement
  const isDenial = effect === 'Deny'
  // An id with a wildcard or from a variable cannot be translated. It matches an alias wherever a match takes rights away.
  const spellings = (value: string, isInverted: boolean, key?: string): readonly string[] =>
    aliasesOf !== undefined && isDenial !== isInverted ? [value, ...aliasesOf(value, key)] : [value]
  const selectsResource = (selection: Selection): boolean => {
    const arns = spellings(resource, selection.isInverted)
    return selects(selection, (each) => arns.some((arn) => matchesArn(patternOf(each, variables), arn)))
  }
  return (
    selects(statement.actions, (each) => matchesAction(each, action)) &&
    (resources === null || (isUnknown(resources.values) ? isDenial : selectsResource(resources))) &&
    statement.conditions.every(({ operator, key, values }) =>
      isUnknown([key, ...values])
        ? isDenial
        : holds(operator, values, context.get(key.toLowerCase()), variables, (value) =>
            spellings(value, isNegated(operator), key),
          ),
    )
  )
}

const allows = (policy: Policy, request: AccessRequest): boolean =>
  policy.statements.some((each) => each.effect === 'Allow' && applies(each, policy, request))

/**
 * How closely a policy of a resource names a principal:
 *
 * - `itself`: the user or the session. This grant needs no other policy
 * - `role`: the role of a session, or `*`. Boundaries and session policies apply
 * - `account`: the account, whose policies of identities decide
 */
type Naming = 'itself' | 'role' | 'account' | null

function namingOf(value: string, { arn, id, role, roleId, account }: Principal): Naming {
  if (value === arn || value === id) return 'itself'
  if (value === role || value === roleId || value === '*') return 'role'
  return value === account || value === `arn:aws:iam::${account}:root` ? 'account' : null
}

const ORDER: readonly Naming[] = ['itself', 'role', 'account']

function grantOf(policy: Policy | undefined, request: AccessRequest): Naming {
  const namings = (policy?.statements ?? [])
    .filter((each) => each.effect === 'Allow' && policy !== undefined && applies(each, policy, request))
    .flatMap(({ principals }) =>
      // An Allow with NotPrincipal is for everyone else.
      principals?.isInverted
        ? [selects(principals, (each) => namingOf(each, request.principal) !== null) ? ('role' as const) : null]
        : (principals?.values ?? []).map((each) => namingOf(each, request.principal)),
    )
  return ORDER.find((each) => namings.includes(each)) ?? null
}

const denies = (policy: Policy, request: AccessRequest): boolean =>
  policy.statements.some(
    (each) =>
      each.effect === 'Deny' &&
      (each.principals === null || selects(each.principals, (value) => namingOf(value, request.principal) !== null)) &&
      applies(each, policy, request),
  )

const ALLOWED: AccessDecision = { isAllowed: true }

export function evaluateAccess(request: AccessRequest, policies: ApplicablePolicies): AccessDecision {
  const { identity, boundary, session, resource, needsResourcePolicy = false, needsBoth = false } = policies
  const kinds: readonly [string, readonly Policy[]][] = [
    ['an identity-based policy', identity],
    ['a resource-based policy', resource === undefined ? [] : [resource]],
    ['a permissions boundary', boundary === undefined ? [] : [boundary]],
    ['a session policy', session ?? []],
  ]
  const denying = kinds.find(([, each]) => each.some((policy) => denies(policy, request)))
  if (denying !== undefined)
    return { isAllowed: false, isExplicit: true, reason: `with an explicit deny in ${denying[0]}` }
  const missing = (kind: string): AccessDecision => ({
    isAllowed: false,
    isExplicit: false,
    reason: `because no ${kind} allows the ${request.action} action`,
  })
  const grant = grantOf(resource, request)
  if (needsResourcePolicy && grant === null) return missing('resource-based policy')
  if (grant === 'itself' && !needsBoth) return ALLOWED
  if (grant !== 'role' || needsBoth) {
    if (!identity.some((each) => allows(each, request))) return missing('identity-based policy')
  }
  if (boundary !== undefined && !allows(boundary, request)) return missing('permissions boundary')
  if (session !== undefined && !session.some((each) => allows(each, request))) return missing('session policy')
  return ALLOWED
}
