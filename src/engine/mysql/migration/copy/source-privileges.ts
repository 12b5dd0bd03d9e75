import { parseGrants } from '../../accounts/account-state.ts'
import { identifier } from '../../sql/quoting.ts'
import { SYSTEM_DATABASES } from '../catalog/tables.ts'
import type { Session } from '../connection/session.ts'
import { matchesPattern } from '../load/grant-statements.ts'

/** The privileges of an import's user in the source. */
export interface SourcePrivileges {
  /** Returns the global privileges among these that the user lacks. */
  lacking(...names: readonly string[]): string[]
  /** Returns those that it has neither globally nor on the whole database. */
  lackingIn(database: string, ...names: readonly string[]): string[]
  /** The databases of users in which some of them are revoked. */
  readonly restricted: readonly string[]
  /** Hosting services may still refuse the lock. */
  readonly mayLockGlobally: boolean
}

export async function readPrivileges({ query }: Session): Promise<SourcePrivileges> {
  const lines = (await query('SHOW GRANTS')).flatMap(Object.values)
  const { global, restricted } = parseGrants(lines)
  const onDatabases = lines.flatMap((line) => {
    const [, verb, names = '', pattern = ''] = /^(GRANT|REVOKE) ([A-Z ,]+) ON `((?:[^`]|``)+)`\.\* /.exec(line) ?? []
    return verb ? { verb, names: names.split(', '), pattern: pattern.replaceAll('``', '`') } : []
  })
  const isListed = (verb: string, database: string, name: string): boolean =>
    onDatabases.some(
      (each) =>
        each.verb === verb &&
        matchesPattern(database, each.pattern) &&
        (each.names.includes(name) || each.names.includes('ALL PRIVILEGES')),
    )
  const lacking = (...names: readonly string[]) =>
    names.filter((name) => !global.has(name) && !global.has('ALL PRIVILEGES'))
  return {
    lacking,
    lackingIn: (database, ...names) =>
      names.filter((name) =>
        lacking(name).length > 0 ? !isListed('GRANT', database, name) : isListed('REVOKE', database, name),
      ),
    restricted: [...restricted].filter((name) => !SYSTEM_DATABASES.map(identifier).includes(name)),
    // Without PROCESS, long statements of other users are hidden.
    mayLockGlobally: lacking('RELOAD', 'LOCK TABLES', 'PROCESS').length === 0,
  }
}
