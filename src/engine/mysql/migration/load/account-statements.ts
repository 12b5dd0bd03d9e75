/** Turns the rows of `mysql.user` into statements for a cluster. Pure. */
import { MIGRATION_LOGINS } from '../../../interface/client-access.ts'
import type { Finding } from '../../../interface/migration.ts'
import { accountText } from '../../accounts/account-state.ts'
import { SERVICE_USERS } from '../../accounts/service-accounts.ts'
import { literal } from '../../sql/quoting.ts'
import type { Row } from '../../sql/session.ts'
import { DEFAULT_PLUGIN, NATIVE_PLUGIN } from '../../wire/handshake.ts'
import { type FindingList, note } from '../catalog/findings.ts'

/** The accounts that MySQL, MariaDB and AWS create for themselves. */
const BUILT_IN = /^(?:mysql\.(?:sys|session|infoschema)|mariadb\.sys|rdsproxyadmin|rdswriteforwarduser|AWS_\w+_ACCESS)$/

const UNLOCK = 'ALTER USER ... IDENTIFIED BY ... ACCOUNT UNLOCK'
const NAMESAKE = note('the master user, with its own password, replaces', 'give their clients the master password')
const LOCAL = note('accounts for the local socket are locked', "RENAME USER ... TO ...@'%', and unlock them")
const NO_PASSWORD = note('accounts without a password are locked', UNLOCK)
const OTHER_PLUGIN = note('accounts whose authentication plugin the cluster lacks are locked', UNLOCK)
const HOST_NAME = note(
  'accounts with host names cannot log in, as the cluster does not resolve names',
  "RENAME USER ... TO ...@'ADDRESS'",
)
const SECOND_PASSWORD = note('secondary passwords are left out')
const CERTIFICATE = note("accounts require a client certificate from the source's CA", 'ALTER USER ... REQUIRE SSL')

export interface AccountTarget {
  readonly masterUser: string
  /** `Session.release` */
  readonly release: number
}

interface Attributes {
  readonly additional_password?: string
  readonly metadata?: unknown
  readonly Password_locking?: { readonly failed_login_attempts: number; readonly password_lock_time_days: number }
  readonly Restrictions?: readonly { readonly Database: string; readonly Privileges: readonly string[] }[]
}

export const attributesOf = (row: Row): Attributes => JSON.parse(row.user_attributes ?? '{}')

/** Returns the quoted account of a row. @param prefix of its columns */
export const accountOf = (row: Row, prefix = ''): string =>
  accountText({ user: row[`${prefix}user`] ?? '', host: row[`${prefix}host`]?.toLowerCase() ?? '' })

export const shownAccount = ({ user, host }: Row): string => `${user}@${host}`

export const isServiceUser = (user: string): boolean =>
  SERVICE_USERS.includes(user) || user.startsWith(MIGRATION_LOGINS) || BUILT_IN.test(user)

/** Whether the cluster has its own accounts of this name. */
export const isReservedUser = (user: string, masterUser: string): boolean => user === masterUser || isServiceUser(user)

export function noteHostName(row: Row, findings: FindingList): void {
  if (row.account_locked !== 'Y' && !/^(?:localhost|[\d.%_/]*)$|:/.test(`${row.host}`))
    findings.add(HOST_NAME, shownAccount(row))
}

const pluginOf = (row: Row, release: number): string | undefined =>
  [DEFAULT_PLUGIN, 'sha256_password', ...(release < 90000 ? [NATIVE_PLUGIN] : [])].find((each) => each === row.plugin)

/** Dumps of MySQL 5.6 have the second column. */
const hashOf = (row: Row): string => Buffer.from(row.authentication_string || row.password || '').toString('hex')

/** Returns why a cluster of this release locks an account. */
export function lockReason(row: Row, release: number): Finding | undefined {
  if (row.host === 'localhost') return LOCAL
  if (pluginOf(row, release) === undefined) return OTHER_PLUGIN
  return hashOf(row) === '' ? NO_PASSWORD : undefined
}

function tlsClause(row: Row): string {
  const specified = Object.entries({ CIPHER: row.ssl_cipher, ISSUER: row.x509_issuer, SUBJECT: row.x509_subject })
  const clauses = specified.flatMap(([name, value]) => (value ? `${name} ${literal(value)}` : []))
  return `REQUIRE ${clauses.join(' AND ') || (row.ssl_type === 'ANY' ? 'SSL' : row.ssl_type ? 'X509' : 'NONE')}`
}

function* optionClauses(row: Row, isLocked: boolean): Generator<string> {
  yield `WITH MAX_QUERIES_PER_HOUR ${Number(row.max_questions)} MAX_UPDATES_PER_HOUR ${Number(row.max_updates)}`
  yield `MAX_CONNECTIONS_PER_HOUR ${Number(row.max_connections)} MAX_USER_CONNECTIONS ${Number(row.max_user_connections)}`
  if (isLocked) yield 'ACCOUNT LOCK'
  if (row.password_lifetime === '0') yield 'PASSWORD EXPIRE NEVER'
  else if (row.password_lifetime) yield `PASSWORD EXPIRE INTERVAL ${Number(row.password_lifetime)} DAY`
  if (row.password_reuse_history) yield `PASSWORD HISTORY ${Number(row.password_reuse_history)}`
  if (row.password_reuse_time) yield `PASSWORD REUSE INTERVAL ${Number(row.password_reuse_time)} DAY`
  if (row.password_require_current)
    yield `PASSWORD REQUIRE CURRENT${row.password_require_current === 'Y' ? '' : ' OPTIONAL'}`
  const { Password_locking: locking, metadata } = attributesOf(row)
  if (locking) {
    const days = Number(locking.password_lock_time_days)
    yield `FAILED_LOGIN_ATTEMPTS ${Number(locking.failed_login_attempts)} PASSWORD_LOCK_TIME ${days < 0 ? 'UNBOUNDED' : days}`
  }
  if (metadata) yield `ATTRIBUTE ${literal(JSON.stringify(metadata))}`
}

/** @returns undefined for an account that is left out */
export function createUser(row: Row, target: AccountTarget, findings: FindingList): string | undefined {
  const name = shownAccount(row)
  if (row.user === target.masterUser) findings.add(NAMESAKE, name)
  if (isReservedUser(`${row.user}`, target.masterUser)) return undefined
  const [plugin, hash, obstacle] = [pluginOf(row, target.release), hashOf(row), lockReason(row, target.release)]
  noteHostName(row, findings)
  const wasLocked = row.account_locked === 'Y'
  if (obstacle && !wasLocked) findings.add(obstacle, name)
  if (attributesOf(row).additional_password) findings.add(SECOND_PASSWORD, name)
  if (row.ssl_type === 'X509' || row.x509_issuer || row.x509_subject) findings.add(CERTIFICATE, name)
  // Unlocking alone must not open an account. Roles have no password.
  const otherwise = plugin && wasLocked ? '' : 'IDENTIFIED BY RANDOM PASSWORD'
  return [
    `CREATE USER IF NOT EXISTS ${accountOf(row)}`,
    plugin && hash ? `IDENTIFIED WITH ${plugin} AS 0x${hash}` : otherwise,
    tlsClause(row),
    ...optionClauses(row, wasLocked || obstacle !== undefined),
  ].join(' ')
}
