/** Turns the rows of grant tables into statements for a cluster. Pure. */
import { CONNECTION_ADMIN, SUSPENDED_CONNECTION_ADMIN } from '../../accounts/connection-admin.ts'
import { identifier } from '../../sql/quoting.ts'
import type { Row } from '../../sql/session.ts'
import { type FindingList, note } from '../catalog/findings.ts'
import type { GrantTables } from '../catalog/grant-tables.ts'
import { accountOf, attributesOf, shownAccount } from './account-statements.ts'

const WITHHELD = note('privileges that the master user lacks are left out')
const EXPANDED = note('grants with wildcards now name the existing databases', 'grant privileges on later ones by name')
const PROXY = note('PROXY grants are left out')
/** `GRANT ALL` has dozens. */
const SHOWN_PRIVILEGES_MAX = 4

const GRANT_OPTION = 'GRANT OPTION'
/** The privileges whose names differ from those in the tables. */
const NAMES: Readonly<Record<string, string>> = {
  GRANT: GRANT_OPTION,
  'SHOW DB': 'SHOW DATABASES',
  'CREATE TMP TABLE': 'CREATE TEMPORARY TABLES',
  'REPL SLAVE': 'REPLICATION SLAVE',
  'REPL CLIENT': 'REPLICATION CLIENT',
}

export function privilegeNamed(stored: string): string {
  const name = stored.toUpperCase().replace(/[^A-Z]/g, ' ')
  return NAMES[name] ?? name
}

export const inColumns = (row: Row): string[] =>
  Object.keys(row)
    .filter((column) => column.endsWith('_priv') && row[column] === 'Y')
    .map((column) => privilegeNamed(column.replace(/_priv$/, '')))

export const inSet = (set: string | null | undefined): string[] => (set ? set.split(',').map(privilegeNamed) : [])

const grant = (privileges: readonly string[], object: string, row: Row): string[] =>
  privileges.length === 0 ? [] : [`GRANT ${privileges.join(', ')} ON ${object} TO ${accountOf(row)}`]

/** Returns the name under which a privilege is granted. CONNECTION_ADMIN would let its account into a cluster that is not open. */
export const grantedAs = (name: string, grantable: ReadonlySet<string>): string =>
  name === CONNECTION_ADMIN && grantable.has(SUSPENDED_CONNECTION_ADMIN) ? SUSPENDED_CONNECTION_ADMIN : name

/** @param grantable the global privileges of the master user */
export function globalGrants(tables: GrantTables, grantable: ReadonlySet<string>, findings: FindingList): string[] {
  const isGrantable = (name: string): boolean => name === GRANT_OPTION || grantable.has(name)
  const dynamicGrants = Map.groupBy(tables.global_grants, (row) => accountOf(row))
  for (const row of tables.proxies_priv) if (row.proxied_user) findings.add(PROXY, shownAccount(row))
  return tables.user.flatMap((row) => {
    const dynamic = (option: string): string[] =>
      (dynamicGrants.get(accountOf(row)) ?? []).flatMap((each) =>
        each.with_grant_option === option ? `${each.priv}` : [],
      )
    const withheld = [...inColumns(row), ...dynamic('N'), ...dynamic('Y')].filter((name) => !isGrantable(name))
    const shown =
      withheld.length > SHOWN_PRIVILEGES_MAX ? [...withheld.slice(0, SHOWN_PRIVILEGES_MAX), '...'] : withheld
    if (shown.length > 0) findings.add(WITHHELD, `${shownAccount(row)} (${shown.join(', ')})`)
    const granted = (names: readonly string[]) => names.filter(isGrantable).map((name) => grantedAs(name, grantable))
    return [
      ...grant(granted(inColumns(row)), '*.*', row),
      ...grant(granted(dynamic('N')), '*.*', row),
      ...grant(granted(dynamic('Y')), '*.*', row).map((each) => `${each} WITH ${GRANT_OPTION}`),
    ]
  })
}

/** Returns a statement for each privilege, so that one refusal keeps no other privilege. */
export const partialRevokes = ({ user }: GrantTables): string[] =>
  user.flatMap((row) =>
    (attributesOf(row).Restrictions ?? []).flatMap(({ Database, Privileges }) =>
      Privileges.map((each) => `REVOKE ${privilegeNamed(each)} ON ${identifier(Database)}.* FROM ${accountOf(row)}`),
    ),
  )

/** Splits a pattern into wildcards, and characters with their escapes. */
const partsOf = (pattern: string): string[] => pattern.match(/\\?./gsu) ?? []
const unescaped = (part: string): string => part.replace(/^\\(?=.)/s, '')

/** Evaluates `LIKE`, without the backtracking of a regular expression. */
export function matchesPattern(name: string, pattern: string): boolean {
  const letters = [...name]
  // Whether the parts so far match the prefix of each length.
  let matches = [true, ...letters.map(() => false)]
  for (const part of partsOf(pattern)) {
    const shortest = matches.indexOf(true)
    if (shortest < 0) return false
    matches = matches.map((_, length, before) =>
      part === '%'
        ? length >= shortest
        : before[length - 1] === true && (part === '_' || unescaped(part) === letters[length - 1]),
    )
  }
  return matches.at(-1) === true
}

/** Ranks patterns as MySQL does, by the position of the first wildcard. Among equals, one without `%` wins. */
function specificity({ db }: Row): number {
  const parts = partsOf(`${db}`)
  const first = parts.findIndex((part) => part === '%' || part === '_')
  return first < 0 ? Number.MAX_SAFE_INTEGER : first + (parts.includes('%') ? 0 : 0.5)
}

export const databaseGrants = (rows: readonly Row[]): string[] =>
  rows.flatMap((row) => grant(inColumns(row), `${identifier(`${row.db}`)}.*`, row))

/** Replaces patterns, which clusters take literally, by names. An account has only its most specific grant on a database. */
export function withoutWildcards(grants: readonly Row[], databases: readonly string[], findings: FindingList): Row[] {
  const rows = new Map<string, Row>()
  for (const row of grants.toSorted((a, b) => specificity(a) - specificity(b))) {
    const parts = partsOf(`${row.db}`)
    const names = databases.filter((name) => matchesPattern(name, `${row.db}`))
    if (parts.includes('%')) findings.add(EXPANDED, `${row.db} to ${shownAccount(row)}`)
    else names.push(parts.map(unescaped).join(''))
    for (const db of names) rows.set(accountOf(row) + db, { ...row, db })
  }
  return [...rows.values()]
}

/** Whether the database of a grant cannot be taken as a name. An unescaped `_` also matches itself. */
export const isPattern = (database: string): boolean => /[%\\]/.test(database)

/** Returns the grants of `withoutWildcards`, and the patterns too. */
export const withExpansions = (grants: readonly Row[], databases: readonly string[], findings: FindingList): Row[] => [
  ...grants.filter(({ db }) => isPattern(`${db}`) && !databases.includes(`${db}`)),
  ...withoutWildcards(grants, databases, findings),
]

export function objectGrants({ tables_priv, columns_priv, procs_priv }: GrantTables): string[] {
  const objectOf = (row: Row) => `${identifier(`${row.db}`)}.${identifier(`${row.table_name ?? row.routine_name}`)}`
  const ofColumn = (row: Row) => inSet(row.column_priv).map((name) => `${name} (${identifier(`${row.column_name}`)})`)
  return [
    ...tables_priv.flatMap((row) => grant(inSet(row.table_priv), objectOf(row), row)),
    ...columns_priv.flatMap((row) => grant(ofColumn(row), objectOf(row), row)),
    ...procs_priv.flatMap((row) =>
      grant(
        inSet(row.proc_priv),
        `${row.routine_type === 'FUNCTION' ? 'FUNCTION' : 'PROCEDURE'} ${objectOf(row)}`,
        row,
      ),
    ),
  ]
}

export const roleGrants = ({ role_edges }: GrantTables): string[] =>
  role_edges.map(
    (row) =>
      `GRANT ${accountOf(row, 'from_')} TO ${accountOf(row, 'to_')}${row.with_admin_option === 'Y' ? ' WITH ADMIN OPTION' : ''}`,
  )

/** @param edges the cluster's `role_edges`: MySQL refuses a list with a role that is not granted */
export function defaultRoles({ default_roles }: GrantTables, edges: readonly Row[]): string[] {
  const granted = new Set(edges.map((row) => accountOf(row, 'from_') + accountOf(row, 'to_')))
  const kept = default_roles.filter((row) => granted.has(accountOf(row, 'default_role_') + accountOf(row)))
  return [...Map.groupBy(kept, (row) => accountOf(row))].map(
    ([account, rows]) =>
      `ALTER USER ${account} DEFAULT ROLE ${rows.map((row) => accountOf(row, 'default_role_')).join(', ')}`,
  )
}
