/** Translates between ARNs and unique ids of the users and roles of all accounts in the region. */
import { accountId } from '../../records/accounts/account.ts'
import { memberAccounts } from '../../records/accounts/member-accounts.ts'
import { AccountDatabase } from '../../records/database/account-database.ts'
import { localAccountIds } from '../../records/regions/paired-regions.ts'
import { type LocalId, localPrincipal } from './account-aliases.ts'
import { type IdentityRecord, identity, identityWithId } from './identity-records.ts'
import {
  accountIn,
  needsId,
  type PrincipalIds,
  principalsOf,
  replacePrincipals,
  storedPrincipal,
} from './named-principals.ts'
import { PolicyError, type PolicyType, parsePolicy } from './policy-document.ts'

const IDENTITY_ARN = /^arn:aws:iam::(\d{12}):(user|role)\/(?:.*\/)?([^/]+)$/
const SESSION_ARN = /^arn:aws:sts::(\d{12}):assumed-role\/([^/]+)\/([\w+=,.@-]{2,64})$/
const UNIQUE_ID = /^((?:AIDA|AROA)[A-Z0-9]+)(?::([\w+=,.@-]{2,64}))?$/
/** The length that messages show; no valid ARN of a principal is longer. */
const SHOWN_CHARS_MAX = 640

export class UnknownPrincipal extends PolicyError {
  constructor(principal: string) {
    const shown = JSON.stringify(principal.slice(0, SHOWN_CHARS_MAX))
    super(`Invalid principal in policy: "AWS":${shown} is not an account, user or role of this region.`)
  }
}

const arnOf = (account: string, { kind, path, name }: IdentityRecord): string =>
  `arn:aws:iam::${account}:${kind}${path}${name}`

/** Use it for one request: it knows the accounts that existed when it was created. */
export class PrincipalDirectory {
  /** The rows of each account, by its id. */
  readonly accounts: ReadonlyMap<string, AccountDatabase>
  readonly #localId: LocalId

  constructor({ connection }: Pick<AccountDatabase, 'connection'>) {
    const ids = [accountId(connection), ...memberAccounts(connection).map(({ id }) => id)]
    this.accounts = new Map(ids.map((id) => [id, new AccountDatabase(connection, id)]))
    this.#localId = localAccountIds(connection, accountId(connection)).localId
  }

  #find(account: string, kind: 'user' | 'role', name: string): IdentityRecord | undefined {
    const tables = this.accounts.get(account)
    return tables && identity(tables, kind, name)
  }

  /**
   * @param given a unique id, or an ARN, also with the account's id in a paired region
   * @returns undefined if there is no such user or role
   */
  idOf(given: string): string | undefined {
    const value = localPrincipal(given, this.#localId)
    const [isIdentity, account = '', kind, name = ''] = IDENTITY_ARN.exec(value) ?? []
    if (isIdentity) {
      const found = this.#find(account, kind === 'user' ? 'user' : 'role', name)
      return found !== undefined && arnOf(account, found) === value ? found.id : undefined
    }
    const [isSession, owner = '', roleName = '', session] = SESSION_ARN.exec(value) ?? []
    if (!isSession) return this.#arnOf(value) === undefined ? undefined : value
    const role = this.#find(owner, 'role', roleName)
    return role?.name === roleName ? `${role.id}:${session}` : undefined
  }

  #arnOf(uniqueId: string): string | undefined {
    const [, id, session] = UNIQUE_ID.exec(uniqueId) ?? []
    if (id === undefined) return undefined
    for (const [account, tables] of this.accounts) {
      const found = identityWithId(tables, id)
      if (found === undefined) continue
      if (session === undefined) return arnOf(account, found)
      return found.kind === 'role' ? `arn:aws:sts::${account}:assumed-role/${found.name}/${session}` : undefined
    }
    return undefined
  }

  /** @throws UnknownPrincipal */
  idsOf(principals: readonly string[]): PrincipalIds {
    const entries = principals.flatMap((value) => {
      if (value === '*' || this.accounts.has(accountIn(localPrincipal(value, this.#localId)) ?? '')) return []
      const id = needsId(value) ? this.idOf(value) : undefined
      if (id === undefined) throw new UnknownPrincipal(value)
      return [[value, id] as const]
    })
    return Object.fromEntries(entries)
  }

  /** Checks a new policy. @throws PolicyError, UnknownPrincipal */
  idsIn(document: string, type: PolicyType): PrincipalIds {
    return this.idsOf(principalsOf(parsePolicy(document, type)))
  }

  /** Returns a principal as AWS shows it: its present ARN, or its id if it was deleted. */
  show(value: string, ids: PrincipalIds | undefined): string {
    const id = storedPrincipal(value, ids)
    if (id === undefined || !needsId(value) || (id !== value && this.idOf(value) === id)) return value
    return this.#arnOf(id) ?? id
  }

  showPolicy(document: string, ids: PrincipalIds | undefined): string {
    return replacePrincipals(document, (value) => this.show(value, ids))
  }
}
