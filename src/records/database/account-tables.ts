/**
 * The tables of member accounts. All resources of AWS's services that have a name in their account are in these tables: the region's
 * first account has `tag`, and the member account 111122223333 has `tag_111122223333` in the same database. Code that gets the
 * connection of a member account cannot read or change anything else, so it needs no checks of its own.
 */
import { constants, type DatabaseSync } from 'node:sqlite'

/** Tables and indexes that each account has. */
const OWN: ReadonlySet<string> = new Set([
  ...['access_key', 'iam_identity', 'iam_policy', 'iam_access_key', 'iam_session_key'],
  ...['kms_key', 'kms_material', 'kms_alias', 'kms_grant', 'secret', 'secret_version'],
  ...['parameter_group', 'parameter_value', 'subnet_group', 'security_group', 'associated_role'],
  ...['tag', 'event', 'event_by_time', 'network_resource', 'alarm', 'alarm_history'],
])

/** The keys of all accounts are encrypted with the region's root key. */
const SHARED: ReadonlySet<string> = new Set(['kms_root'])

/** Each name of a table or an index in our SQL follows one of these words. */
const POSITION = /\b(FROM|JOIN|INTO|UPDATE|TABLE|EXISTS|REFERENCES|ON)(\s+)(\w+)/gi
/** A statement that creates a table or an index also changes this one. */
const SCHEMA = 'sqlite_master'
/** The actions that SQLite asks about that do not concern a table or an index. */
const WITHOUT_TABLE: ReadonlySet<number> = new Set([
  ...[constants.SQLITE_SELECT, constants.SQLITE_FUNCTION, constants.SQLITE_RECURSIVE],
  ...[constants.SQLITE_PRAGMA, constants.SQLITE_TRANSACTION, constants.SQLITE_SAVEPOINT],
])

export const isAccountId = (text: string): boolean => /^\d{12}$/.test(text)

export const withTablesOf = (account: string, sql: string): string =>
  sql.replace(POSITION, (whole, _word, _space, name: string) => (OWN.has(name) ? `${whole}_${account}` : whole))

/** Prepares or runs a statement. SQLite refuses it if it uses tables of others, however they are written. */
function useTablesOf<T>(database: DatabaseSync, account: string, sql: string, use: (sql: string) => T): T {
  const creates = /^\s*CREATE\b/i.test(sql)
  const isAllowed = (name: string): boolean =>
    name.split('_').includes(account) || SHARED.has(name) || (creates && name === SCHEMA)
  database.setAuthorizer((action, name) =>
    WITHOUT_TABLE.has(action) || isAllowed(name ?? '') ? constants.SQLITE_OK : constants.SQLITE_DENY,
  )
  try {
    return use(withTablesOf(account, sql))
  } finally {
    database.setAuthorizer(null)
  }
}

/** The region's connection, by that of an account. */
const regionConnections = new WeakMap<DatabaseSync, DatabaseSync>()
export const regionConnection = (database: DatabaseSync): DatabaseSync => regionConnections.get(database) ?? database

/** So that prepared statements, which are cached for each connection, are found again. */
const connections = new WeakMap<DatabaseSync, Map<string, DatabaseSync>>()

/**
 * @param member the id of a member account; undefined: the region's first account
 * @returns the connection for code that works for this account
 */
export function accountTables(database: DatabaseSync, member: string | undefined): DatabaseSync {
  if (member === undefined) return database
  if (!isAccountId(member)) throw new TypeError(`${member} is not the id of an account`)
  const known = connections.get(database) ?? new Map<string, DatabaseSync>()
  connections.set(database, known)
  const found = known.get(member) ?? restrict(database, member)
  known.set(member, found)
  regionConnections.set(found, database)
  return found
}

const restrict = (database: DatabaseSync, member: string): DatabaseSync =>
  new Proxy(database, {
    get(target, property) {
      if (property === 'prepare')
        return (sql: string) => useTablesOf(target, member, sql, (changed) => target.prepare(changed))
      if (property === 'exec')
        return (sql: string) => useTablesOf(target, member, sql, (changed) => target.exec(changed))
      const value: unknown = Reflect.get(target, property, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })

/** Call this in a transaction, when the account has no resources any more. */
export function dropAccountTables(database: DatabaseSync, member: string): void {
  if (!isAccountId(member)) throw new TypeError(`${member} is not the id of an account`)
  const tables = database
    .prepare(`SELECT name FROM sqlite_schema WHERE type = 'table' AND name LIKE ? ESCAPE '!'`)
    .all(`%!_${member}`)
  // Tables that refer to others first.
  for (const { name } of tables.reverse()) database.exec(`DROP TABLE "${name}"`)
  connections.get(database)?.delete(member)
}
