/** Identifies the sender of a request, and decides what that identity may do. */

import type { DatabaseSync } from 'node:sqlite'
import { secretOf } from '../../records/accounts/account.ts'
import { AccountDatabase } from '../../records/database/account-database.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import { localAccountIds } from '../../records/regions/paired-regions.ts'
import { tagsOf } from '../../records/resources/tags.ts'
import { requireSecret } from '../../records/sealing/secret-texts.ts'
import { type LocalId, localPolicy, localRequest } from './account-aliases.ts'
import { builtinPolicy } from './builtin-policies.ts'
import { type AccessDecision, type ApplicablePolicies, evaluateAccess, type Principal } from './evaluation.ts'
import { type IdentityKind, type IdentityRecord, identity, managedPolicy, userKey } from './identity-records.ts'
import { type PrincipalIds, withIds } from './named-principals.ts'
import { type Policy, type PolicyType, parsePolicy } from './policy-document.ts'
import { readSession, type Session } from './session-tokens.ts'

/** The identity that has signed a request. */
export interface CallerIdentity {
  readonly of: 'root' | 'user' | 'role'
  readonly principal: Principal
  /** `UserId` in `GetCallerIdentity`: for a role with the name of the session. */
  readonly userId: string
  /** undefined for the root user. */
  readonly record?: IdentityRecord
  /** undefined for permanent access keys. */
  readonly session?: Session
}

export interface Credential {
  readonly secret: string
  readonly caller: CallerIdentity
}

export type CredentialProblem = 'unknown' | 'expired'

/** Condition keys of a request with their values, in any case. */
export type ConditionKeys = Readonly<Record<string, string | readonly string[] | undefined>>

export interface Access {
  readonly action: string
  readonly resource: string
  readonly keys?: ConditionKeys
  /** @see AccessRequest.unknownKeys */
  readonly unknownKeys?: readonly string[]
  /** The policy of the resource, as JSON. */
  readonly policy?:
    | { readonly document: string; readonly type: PolicyType; readonly ids: PrincipalIds | undefined }
    | undefined
  /** @see ApplicablePolicies.needsResourcePolicy */
  readonly needsResourcePolicy?: boolean
  /** Whether another account of the region owns the resource. */
  readonly isForeign?: boolean
  /** Whether its owner has shared it without a policy, as with snapshots. */
  readonly isShared?: boolean
}

/** More than any valid value has. Comparing much longer ones with patterns would take seconds. */
const VALUE_CHARS_MAX = 8192

const EVERYTHING: Policy = {
  hasVariables: false,
  statements: [
    {
      effect: 'Allow',
      actions: { values: ['*'], isInverted: false },
      resources: null,
      principals: null,
      conditions: [],
    },
  ],
}

export class IdentityService {
  readonly database: AccountDatabase
  readonly #options: { readonly scope: ArnScope; readonly store: { readonly database: DatabaseSync } }

  constructor(options: { readonly scope: ArnScope; readonly store: { readonly database: DatabaseSync } }) {
    this.#options = options
    this.database = new AccountDatabase(options.store.database, options.scope.account)
  }

  get account(): string {
    return this.#options.scope.account
  }

  /** @param kind `user`, `role`, `group` or `policy` */
  arn(kind: string, { path, name }: { readonly path: string; readonly name: string }): string {
    return `arn:aws:iam::${this.account}:${kind}${path}${name}`
  }

  /** @param name in any case */
  find(kind: IdentityKind, name: string): IdentityRecord | undefined {
    return identity(this.database, kind, name)
  }

  // -------------------------------------------------------------- callers

  #root(session?: Session): CallerIdentity {
    const { account } = this
    const principal = { account, arn: `arn:aws:iam::${account}:root` }
    return { of: 'root', principal, userId: account, ...(session && { session }) }
  }

  #user(record: IdentityRecord, session?: Session): CallerIdentity {
    const principal = { account: this.account, arn: this.arn('user', record), id: record.id }
    return { of: 'user', principal, userId: record.id, record, ...(session && { session }) }
  }

  #role(record: IdentityRecord, session: Session): CallerIdentity {
    const { account } = this
    const name = session.sessionName ?? ''
    const arn = `arn:aws:sts::${account}:assumed-role/${record.name}/${name}`
    const principal = { account, arn, id: `${record.id}:${name}`, role: this.arn('role', record), roleId: record.id }
    return { of: 'role', principal, userId: principal.id, record, session }
  }

  /** @param arn of a user or role @returns it as a caller, to find out what it may do */
  simulated(arn: string): CallerIdentity | undefined {
    const name = arn.slice(arn.lastIndexOf('/') + 1)
    const user = this.find('user', name)
    if (user !== undefined && this.arn('user', user) === arn) return this.#user(user)
    const role = this.find('role', name)
    if (role === undefined || this.arn('role', role) !== arn) return undefined
    return {
      of: 'role',
      principal: { account: this.account, arn, role: arn, roleId: role.id },
      userId: role.id,
      record: role,
    }
  }

  /** @param token the session token of the request */
  credential(accessKey: string, token: string | undefined, nowMs: number): Credential | CredentialProblem {
    if (token !== undefined) return this.#temporary(accessKey, token, nowMs)
    const rootSecret = secretOf(this.database, accessKey)
    if (rootSecret !== undefined) return { secret: rootSecret, caller: this.#root() }
    const key = userKey(this.database, accessKey)
    const record = key?.isActive ? identity(this.database, 'user', key.user) : undefined
    return key === undefined || record === undefined
      ? 'unknown'
      : { secret: requireSecret(key.secret), caller: this.#user(record) }
  }

  #temporary(accessKey: string, token: string, nowMs: number): Credential | CredentialProblem {
    const session = readSession(this.database, token)
    if (session?.accessKeyId !== accessKey) return 'unknown'
    if (session.expiresMs <= nowMs) return 'expired'
    const secret = session.secretAccessKey
    if (session.of === 'root') return { secret, caller: this.#root(session) }
    const record = identity(this.database, session.of, session.name)
    // It was deleted, perhaps with a successor of the same name.
    if (record?.id !== session.id) return 'unknown'
    return { secret, caller: session.of === 'user' ? this.#user(record, session) : this.#role(record, session) }
  }

  // -------------------------------------------------------------- access

  /** @returns the current document of a managed policy; undefined if it does not exist */
  managedDocument(arn: string): string | undefined {
    const policy = builtinPolicy(arn) ?? managedPolicy(this.database, arn)
    return policy?.versions.find(({ id }) => id === policy.defaultVersion)?.document
  }

  #policiesOf(record: IdentityRecord): readonly Policy[] {
    const groups = (record.groups ?? []).flatMap((name) => identity(this.database, 'group', name) ?? [])
    return [record, ...groups]
      .flatMap(({ inline, attached }) => [
        ...Object.values(inline),
        ...attached.flatMap((arn) => this.managedDocument(arn) ?? []),
      ])
      .map((document) => parsePolicy(document, 'identity'))
  }

  #applicable(
    { record, session }: CallerIdentity,
    { policy, needsResourcePolicy = false, isForeign = false, isShared = false }: Access,
    localId: LocalId,
  ): ApplicablePolicies {
    const local = (each: Policy): Policy => localPolicy(each, localId)
    const boundary = record?.boundary === undefined ? undefined : this.managedDocument(record.boundary)
    return {
      identity: record === undefined ? [EVERYTHING] : this.#policiesOf(record).map(local),
      // A boundary that no longer exists allows nothing.
      boundary:
        record?.boundary === undefined
          ? undefined
          : boundary === undefined
            ? { hasVariables: false, statements: [] }
            : local(parsePolicy(boundary, 'identity')),
      session: session?.policies?.map((document) => local(parsePolicy(document, 'identity'))),
      resource: policy && local(withIds(parsePolicy(policy.document, policy.type), policy.ids)),
      needsResourcePolicy: needsResourcePolicy || (isForeign && !isShared),
      needsBoth: isForeign,
    }
  }

  #keysOf({ of, principal, userId, record, session }: CallerIdentity): ConditionKeys {
    const tags = record === undefined ? [] : tagsOf(this.database, this.arn(record.kind, record))
    const all = [...tags.map(({ key, value }) => [key, value] as const), ...Object.entries(session?.tags ?? {})]
    return {
      'aws:PrincipalAccount': principal.account,
      'aws:PrincipalArn': principal.role ?? principal.arn,
      'aws:PrincipalType': of === 'root' ? 'Account' : of === 'user' ? 'User' : 'AssumedRole',
      'aws:userid': userId,
      'aws:username': of === 'user' ? record?.name : undefined,
      ...(session && {
        'aws:TokenIssueTime': new Date(session.issuedMs).toISOString(),
        'aws:MultiFactorAuthPresent': 'false',
      }),
      ...Object.fromEntries(all.map(([key, value]) => [`aws:PrincipalTag/${key}`, value])),
    }
  }

  decide(caller: CallerIdentity, access: Access): AccessDecision {
    const { action, resource, keys, unknownKeys } = access
    // The region's own commands, and most installations, only use the root user.
    if (caller.of === 'root' && access.policy === undefined && !access.isForeign) return { isAllowed: true }
    const known = Object.entries({ ...keys, ...this.#keysOf(caller) }).flatMap(([name, value]) =>
      value === undefined ? [] : [[name.toLowerCase(), typeof value === 'string' ? [value] : value] as const],
    )
    if ([resource, ...known.flatMap(([, values]) => values)].some((each) => each.length > VALUE_CHARS_MAX))
      return { isAllowed: false, isExplicit: true, reason: 'because a value in the request is too long' }
    const request = { principal: caller.principal, action, resource, context: new Map(known), unknownKeys }
    const ids = localAccountIds(this.database.connection, this.account)
    return evaluateAccess(localRequest(request, ids), this.#applicable(caller, access, ids.localId))
  }
}
