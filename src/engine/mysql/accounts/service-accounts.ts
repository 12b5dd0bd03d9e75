/**
 * The accounts and roles of the service, and the statements that create them or undo what users have changed.
 *
 * MySQL protects an account that has SYSTEM_USER from all users without it. Roles cannot have it, since their members would get it,
 * nor can the account of an external source. These are granted to the administrator instead, so that MySQL refuses to rename them,
 * and are restored when they are dropped.
 */

import {
  ADMINISTRATOR,
  LOAD_ROLE,
  MASTER_ROLE,
  PRIVILEGE_CHECKS_USER,
  REPLICATION_USER,
  SELECT_ROLE,
  TOKEN_USER,
} from '../sql/user-names.ts'
import { type AccountName, type AccountState, accountText, type Membership } from './account-state.ts'
import { masterRoleGrants } from './master-privileges.ts'

const PROTECTION = 'SYSTEM_USER'
/** The privileges that the account for replication gets in a multi-master cluster. */
export const GROUP_PRIVILEGES = ['GROUP_REPLICATION_STREAM', 'SERVICE_CONNECTION_ADMIN']

interface ServiceAccount extends AccountName {
  /** The account's global privileges, exactly. */
  readonly privileges: readonly string[]
  /** Further global privileges that it may have. */
  readonly optional?: readonly string[]
  /** The only role that it has. */
  readonly role?: string
  /** The part of the login that is set up elsewhere. Without this, the account is locked and has no password. */
  readonly keeps?: 'password' | 'login'
}

const roleNamed = (user: string): string => accountText({ user, host: '%' })
const ADMINISTRATOR_ACCOUNT = accountText({ user: ADMINISTRATOR, host: 'localhost' })
const MASTER = roleNamed(MASTER_ROLE)

const ACCOUNTS: readonly ServiceAccount[] = [
  // With CONNECTION_ADMIN, its sessions do not run the parameter `init_connect`.
  {
    user: REPLICATION_USER,
    host: '%',
    privileges: ['REPLICATION SLAVE', 'CONNECTION_ADMIN', PROTECTION],
    optional: GROUP_PRIVILEGES,
    keeps: 'login',
  },
  { user: TOKEN_USER, host: 'localhost', privileges: [PROTECTION], keeps: 'password' },
  { user: PRIVILEGE_CHECKS_USER, host: 'localhost', privileges: ['REPLICATION_APPLIER'], role: MASTER },
]
const ROLES = [MASTER_ROLE, LOAD_ROLE, SELECT_ROLE]

export const SERVICE_USERS: readonly string[] = [ADMINISTRATOR, ...ROLES, ...ACCOUNTS.map(({ user }) => user)]

/** A step besides statements: sessions keep a role that is active, even when it is revoked. */
export const END_SESSIONS = Symbol('end the sessions of clients')

/** Steps for one account, of which each depends on those before it. */
export type Repair = readonly (string | typeof END_SESSIONS)[]

const isMember = ({ memberships }: AccountState, role: string, member: string): boolean =>
  memberships.some((each) => each.role === role && each.member === member)

const grantRole = ({ role, member, hasAdminOption }: Membership): string =>
  `GRANT ${role} TO ${member}${hasAdminOption ? ' WITH ADMIN OPTION' : ''}`

const join = (state: AccountState, role: string, member: string): readonly string[] =>
  isMember(state, role, member) ? [] : [grantRole({ role, member, hasAdminOption: false })]

function createOrLock(state: AccountState, name: string, keeps?: ServiceAccount['keeps']): readonly string[] {
  const found = state.accounts.get(name)
  if (found === undefined) return [`CREATE USER ${name} ACCOUNT LOCK`]
  // A password of the service is only set while the account is protected.
  const isKept = keeps !== undefined && found.global.has(PROTECTION)
  if (isKept && keeps === 'login') return []
  return [
    ...(found.isLocked ? [] : [`ALTER USER ${name} ACCOUNT LOCK`]),
    ...(found.hasPassword && !isKept ? [`ALTER USER ${name} IDENTIFIED WITH caching_sha2_password`] : []),
  ]
}

function repairRole(state: AccountState, user: string): Repair {
  const name = roleNamed(user)
  const known = state.accounts.get(ADMINISTRATOR_ACCOUNT)?.global ?? new Set()
  const rights = name === MASTER ? masterRoleGrants(state.accounts.get(name), known) : join(state, name, MASTER)
  return [...createOrLock(state, name), ...rights]
}

function repairAccount(state: AccountState, account: ServiceAccount): Repair {
  const { privileges, optional = [], role, keeps } = account
  const allowed = [...privileges, ...optional]
  const name = accountText(account)
  const found = state.accounts.get(name)
  const isProtected = privileges.includes(PROTECTION)
  const members = state.memberships.filter((each) => each.role === name && each.member !== ADMINISTRATOR_ACCOUNT)
  const otherRoles = state.memberships.filter((each) => each.member === name && each.role !== role)
  const hasMore =
    found !== undefined &&
    (found.hasOthers || found.grantable.size > 0 || [...found.global].some((each) => !allowed.includes(each)))
  const hasLess = privileges.some((each) => found?.global.has(each) !== true)
  return [
    ...createOrLock(state, name, keeps),
    ...[...members, ...otherRoles].map((each) => `REVOKE ${each.role} FROM ${each.member}`),
    ...(isProtected && members.length > 0 ? ([END_SESSIONS] as const) : []),
    ...(hasMore ? [`REVOKE ALL PRIVILEGES, GRANT OPTION FROM ${name}`] : []),
    ...(hasMore || hasLess ? [`GRANT ${privileges.join(', ')} ON *.* TO ${name}`] : []),
    ...(role === undefined || isMember(state, role, name)
      ? []
      : [...join(state, role, name), `SET DEFAULT ROLE ${role} TO ${name}`]),
    ...(isProtected ? [] : join(state, name, ADMINISTRATOR_ACCOUNT)),
  ]
}

/**
 * Users cannot revoke a role from the administrator, so one that it lacks is new or was dropped.
 * @param earlier memberships that such a role gets back
 */
function restoreMembers(state: AccountState, role: string, earlier: readonly Membership[]): readonly Repair[] {
  if (isMember(state, role, ADMINISTRATOR_ACCOUNT)) return []
  const lost = earlier.filter((each) => each.role === role && each.member !== ADMINISTRATOR_ACCOUNT)
  return [...lost.map((each) => [grantRole(each)]), join(state, role, ADMINISTRATOR_ACCOUNT)]
}

/** @returns nothing when all accounts are as they should be */
export function planRepairs(state: AccountState, earlier: readonly Membership[]): readonly Repair[] {
  // MySQL would choose an account with a more specific host for the logins of readers.
  const namesakes = [...state.accounts.values()].filter(({ user, host }) => user === REPLICATION_USER && host !== '%')
  return [
    ...namesakes.map((each) => [`DROP USER ${accountText(each)}`]),
    ...ROLES.map((user) => repairRole(state, user)),
    ...ACCOUNTS.map((account) => repairAccount(state, account)),
    ...ROLES.flatMap((user) => restoreMembers(state, roleNamed(user), earlier)),
  ].filter((steps) => steps.length > 0)
}
