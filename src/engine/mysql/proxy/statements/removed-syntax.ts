/** Translates SQL of MySQL 8.0, on which Aurora MySQL 3 is based, for later servers that have removed it. Pure. */
import { type Token, tokensOf } from '../../wire/lexer.ts'
import { TokenReader } from '../../wire/token-reader.ts'
import { applyEdits, type Edit, splitStatements } from './statement-edits.ts'

export interface Translation {
  readonly statement: string
  /** Whether the columns of the first result need the names of 8.0 (`earlierColumnName`). */
  readonly renamesColumns: boolean
}

interface RemovedStatement {
  readonly words: readonly string[]
  readonly now: string
  readonly renamesColumns?: true
}

/** The first supported series without the statements and variables below, and without `LOW_PRIORITY WRITE`. */
const REMOVED_IN = 8.4

/** Removed statements, without those that control replication: users lack the privileges, and call `mysql.rds_*` instead. */
const STATEMENTS: readonly RemovedStatement[] = [
  { words: ['SHOW', 'MASTER', 'STATUS'], now: 'SHOW BINARY LOG STATUS' },
  { words: ['SHOW', 'MASTER', 'LOGS'], now: 'SHOW BINARY LOGS' },
  { words: ['SHOW', 'SLAVE', 'STATUS'], now: 'SHOW REPLICA STATUS', renamesColumns: true },
  { words: ['SHOW', 'SLAVE', 'HOSTS'], now: 'SHOW REPLICAS', renamesColumns: true },
  { words: ['FLUSH', 'HOSTS'], now: 'TRUNCATE TABLE performance_schema.host_cache' },
]

/** Removed variables, with the value that describes our servers. */
const VARIABLES: ReadonlyMap<string, string> = new Map([
  ['default_authentication_plugin', "'caching_sha2_password'"],
  ['expire_logs_days', '0'],
  ['have_openssl', "'YES'"],
  ['have_ssl', "'YES'"],
  ['master_info_repository', "'TABLE'"],
  ['relay_log_info_repository', "'TABLE'"],
])

/** The functions of the component that replaces the built-in ones refuse numbers. */
const HASHING_COMPONENT_SINCE = 9.6
const HASH_FUNCTION = /^(?:MD5|SHA1?)$/
/** Statements that contain expressions. In others, and after other words, such a name may be that of a table or an index. */
const WITH_EXPRESSIONS = /^(?:SELECT|INSERT|REPLACE|UPDATE|DELETE|SET|DO|CALL)$/
const BEFORE_EXPRESSION = /^(?:[(,=<>|]|SELECT|DISTINCT|WHERE|HAVING|ON|AND|OR|BY|LIKE|WHEN|THEN|ELSE|DO)$/

/** Where a text or a name ends depends on `sql_mode` or on the character set in these cases, and data must never be changed. */
const AMBIGUOUS_QUOTE = /\\['"]|[\x80-\xff]`/

const CANDIDATE = new RegExp(
  `\\b(?:master|slave|hosts|low_priority|md5|sha1?|${[...VARIABLES.keys()].join('|')})\\b`,
  'i',
)

const replace = (first: Token, end: number, text: string): Edit => ({ start: first.start, end, text })

/** `SHOW VARIABLES LIKE 'have_ssl'` */
function showVariable(statement: readonly Token[]): readonly Edit[] {
  const reader = new TokenReader(statement)
  if (!reader.take('SHOW')) return []
  reader.takeOne('GLOBAL', 'SESSION')
  const name = reader.take('VARIABLES', 'LIKE') ? reader.takeLiteral()?.toLowerCase() : undefined
  const value = VARIABLES.get(name ?? '')
  if (value === undefined) return []
  return [replace(statement[0]!, reader.end, `SELECT '${name}' AS Variable_name, CONCAT(${value}) AS Value`)]
}

const variableEdits = (statement: readonly Token[]): readonly Edit[] =>
  statement.flatMap((token) => {
    const name = /^@@(?:GLOBAL\.)?(\w+)$/.exec(token.source)?.[1]
    const value = statement[0]?.source === 'SELECT' ? VARIABLES.get(name?.toLowerCase() ?? '') : undefined
    // A number alone would be the position of a column in ORDER BY.
    return value === undefined ? [] : [replace(token, token.end, `COALESCE(${value})`)]
  })

/** The modifier had no effect. */
const lockEdits = (statement: readonly Token[]): readonly Edit[] =>
  statement.flatMap((token, i) =>
    statement[0]?.source === 'LOCK' && token.source === 'LOW_PRIORITY' && statement[i + 1]?.source === 'WRITE'
      ? [replace(token, token.end, '')]
      : [],
  )

/** `MD5(id)` becomes `MD5(CONCAT(id))`, which converts as the built-in function did. */
function hashEdits(statement: readonly Token[]): readonly Edit[] {
  if (!WITH_EXPRESSIONS.test(statement[0]?.source ?? '')) return []
  const edits: Edit[] = []
  const opened: number[] = []
  for (const [i, token] of statement.entries()) {
    if (token.source === '(') opened.push(i)
    const open = token.source === ')' ? opened.pop() : undefined
    if (open === undefined || !HASH_FUNCTION.test(statement[open - 1]?.source ?? '')) continue
    const isText = i === open + 2 && statement[open + 1]?.source.startsWith("'")
    const isTable = statement[i + 1]?.source === 'AS' && statement[i + 2]?.source === '('
    if (isText || isTable || !BEFORE_EXPRESSION.test(statement[open - 2]?.source ?? '')) continue
    edits.push(replace(statement[open]!, statement[open]!.end, '(CONCAT('), replace(token, token.end, '))'))
  }
  return edits
}

/** @param series of the server, such as 9.7 @returns undefined for statements that the server runs as they are */
export function translateRemovedSyntax(text: string, series: number): Translation | undefined {
  if (series < REMOVED_IN || !CANDIDATE.test(text) || AMBIGUOUS_QUOTE.test(text)) return undefined
  const tokens = [...tokensOf(text)]
  const edits: Edit[] = []
  let renamesColumns = false
  for (const [i, statement] of splitStatements(tokens).entries()) {
    const reader = new TokenReader(statement)
    const removed = STATEMENTS.find(({ words }) => reader.take(...words))
    // Only the columns of the first result can be renamed. For a later one, an error is better than other names.
    if (removed !== undefined && (i === 0 || !removed.renamesColumns)) {
      edits.push(replace(statement[0]!, reader.end, removed.now))
      renamesColumns ||= removed.renamesColumns === true
    }
    edits.push(...lockEdits(statement), ...showVariable(statement), ...variableEdits(statement))
    if (series >= HASHING_COMPONENT_SINCE) edits.push(...hashEdits(statement))
  }
  const statement = applyEdits(text, tokens, edits)
  return statement === undefined ? undefined : { statement, renamesColumns }
}

/** Columns whose names changed in more than the two words. */
const COLUMN_NAMES: Readonly<Record<string, string>> = {
  Get_Source_public_key: 'Get_master_public_key',
  Server_Id: 'Server_id',
  Source_Id: 'Master_id',
}

/** The name that a column of `SHOW REPLICA STATUS` or `SHOW REPLICAS` has in `SHOW SLAVE STATUS` or `SHOW SLAVE HOSTS`. */
export const earlierColumnName = (name: string): string =>
  COLUMN_NAMES[name] ?? name.replace('Source', 'Master').replace(/^Replica_/, 'Slave_')
