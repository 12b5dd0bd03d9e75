/** Reads what the server has of some accounts: whether they exist, their privileges, and their roles and members. */
import { identifier, literal } from '../sql/quoting.ts'
import type { Query } from '../sql/session.ts'

export interface AccountName {
  readonly user: string
  readonly host: string
}

/** The name in a statement. Equal for equal accounts. */
export const accountText = ({ user, host }: AccountName): string => `${identifier(user)}@${identifier(host)}`

/** A role that is granted to an account, both as `accountText`. */
export interface Membership {
  readonly role: string
  readonly member: string
  readonly hasAdminOption: boolean
}

export interface Grants {
  /** Privileges `ON *.*`. */
  readonly global: ReadonlySet<string>
  /** The privileges among them that the account can pass on. */
  readonly grantable: ReadonlySet<string>
  /** Whether it has privileges on single schemas, tables or routines. */
  readonly hasOthers: boolean
  /** Schemas, as `identifier`, in which some of the global privileges do not apply. */
  readonly restricted: ReadonlySet<string>
}

export interface FoundAccount extends AccountName, Grants {
  readonly isLocked: boolean
  readonly hasPassword: boolean
}

export interface AccountState {
  /** Accounts by `accountText`. */
  readonly accounts: ReadonlyMap<string, FoundAccount>
  readonly memberships: readonly Membership[]
}

/** @param lines of `SHOW GRANTS` */
export function parseGrants(lines: readonly string[]): Grants {
  const [global, grantable, restricted] = [new Set<string>(), new Set<string>(), new Set<string>()]
  let hasOthers = false
  for (const line of lines) {
    const names = /^GRANT ([A-Z_, ]+) ON \*\.\* TO /.exec(line)?.[1]?.split(/, ?/)
    const schema = /^REVOKE [A-Z, ]+ ON (`.+`)\.\* FROM /.exec(line)?.[1]
    if (schema !== undefined) restricted.add(schema)
    // The names of roles are in quotes. PROXY gives nothing to an account that cannot log in.
    else if (names === undefined) hasOthers ||= /^GRANT (?!`|PROXY )/.test(line)
    for (const name of names ?? []) {
      if (name !== 'USAGE') global.add(name)
      if (line.endsWith(' WITH GRANT OPTION')) grantable.add(name)
    }
  }
  return { global, grantable, hasOthers, restricted }
}

/** @param users the accounts of these names are read, with any host */
export async function readAccounts(query: Query, users: readonly string[]): Promise<AccountState> {
  const names = users.map(literal).join(', ')
  await query('SET SESSION sql_quote_show_create = 1')
  const accounts = new Map<string, FoundAccount>()
  const rows = await query(`SELECT user, host, account_locked AS locked, authentication_string <> '' AS has_password
    FROM mysql.user WHERE user IN (${names})`)
  for (const row of rows) {
    const name = { user: row.user ?? '', host: row.host ?? '' }
    const grants = await query(`SHOW GRANTS FOR ${accountText(name)}`)
    accounts.set(accountText(name), {
      ...name,
      ...parseGrants(grants.map((line) => Object.values(line)[0] ?? '')),
      isLocked: row.locked === 'Y',
      hasPassword: row.has_password === '1',
    })
  }
  const edges = await query(`SELECT from_user, from_host, to_user, to_host, with_admin_option FROM mysql.role_edges
    WHERE from_user IN (${names}) OR to_user IN (${names})`)
  const memberships = edges.map((edge) => ({
    role: accountText({ user: edge.from_user ?? '', host: edge.from_host ?? '' }),
    member: accountText({ user: edge.to_user ?? '', host: edge.to_host ?? '' }),
    hasAdminOption: edge.with_admin_option === 'Y',
  }))
  return { accounts, memberships }
}
