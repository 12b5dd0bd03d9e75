/** Adapts statements about databases and tablespaces to a cluster. Pure. */
import { identifier } from '../../../sql/quoting.ts'
import { type Action, deferred, REFUSED, type Rule, UNDEFINED } from './actions.ts'
import { isReplacedByMaster } from './role-rules.ts'
import { type Statement, valueAt } from './statement.ts'

/** The databases of PostgreSQL itself, and of AWS, Google Cloud and Azure. */
export const isReservedDatabase = (name: string): boolean =>
  /^(?:template[01]|rdsadmin|cloudsqladmin|alloydb(?:admin|metadata)|azure_(?:maintenance|sys))$/.test(name)

export const TABLESPACE_NOTE = {
  is: 'note',
  text: 'tablespaces are left out: all data is on the cluster volume',
} as const

function readOptions(statement: Statement): Map<string, string> {
  // Without these, the options are pairs. A negative limit is the default.
  const values = statement.shape
    .replace(/ - \d+/g, ' - default')
    .split(' ')
    .flatMap((word, index) => {
      if (index < 3 || ['with', '=', '-', 'connection'].includes(word)) return []
      return [word === 'default' ? undefined : valueAt(statement, index)]
    })
  const options = new Map<string, string>()
  for (let at = 0; at < values.length; at += 2) {
    const [name, value] = values.slice(at, at + 2)
    if (name !== undefined && value !== undefined) options.set(name, value)
  }
  return options
}

const setOwner = (database: string, owner: string | undefined): readonly Action[] =>
  owner === undefined || isReplacedByMaster(owner)
    ? []
    : [{ is: 'run', database, sql: `ALTER DATABASE ${identifier(database)} OWNER TO ${identifier(owner)}` }]

function createDatabase(statement: Statement, name: string): readonly Action[] {
  const options = readOptions(statement)
  const later = Object.entries({
    'CONNECTION LIMIT': options.get('limit'),
    IS_TEMPLATE: options.get('is_template'),
    ALLOW_CONNECTIONS: options.get('allow_connections'),
  }).filter(([, value]) => value !== undefined)
  return [
    { is: 'createDatabase', name, options },
    ...setOwner(name, options.get('owner')),
    ...later.map((option) => deferred('cluster', `ALTER DATABASE ${identifier(name)} ${option.join(' ')}`)),
  ]
}

/** Passes the name behind the word DATABASE to a rule, unless it is reserved. */
const named =
  (rule: (statement: Statement, name: string) => readonly Action[]): Rule[1] =>
  (statement) => {
    const skipped = statement.shape.includes(' database if exists ') ? 3 : 1
    const name = valueAt(statement, statement.shape.split(' ').indexOf('database') + skipped)
    return isReservedDatabase(name) ? [] : rule(statement, name)
  }

export const DATABASE_RULES: readonly Rule[] = [
  [/^create database /, named(createDatabase)],
  [/^drop database /, named(({ sql }, name) => (name === 'postgres' ? [] : [{ is: 'run', sql, harmless: UNDEFINED }]))],
  // With --clean, this precedes DROP DATABASE.
  [/^update pg_catalog \. pg_database set datistemplate = false /, () => []],
  [
    /^(?:(?:create|alter|drop)|(?:comment|grant|revoke) (?:.* )?on) tablespace (?![.,]|to |from )/,
    () => [TABLESPACE_NOTE],
  ],
  [/^alter (?:database|role) .* set (?:default_tablespace|temp_tablespaces|tablespace) /, () => [TABLESPACE_NOTE]],
  [/^alter database \S+ owner to (?!current_|session_user)/, named((each, name) => setOwner(name, valueAt(each, -1)))],
  [
    /^alter database \S+ (?:with )?(?:connection limit|allow_connections) /,
    named(({ sql }) => [deferred('cluster', sql)]),
  ],
  [
    /^(?:alter|alter role \S+ in|(?:comment|grant|revoke) (?:.* )?on) database (?![.,]|to |from )/,
    named(({ sql }, database) => [{ is: 'run', database, sql, reported: REFUSED }]),
  ],
]
