/** Finds the SQL in the body of a function or DO block in SQL or PL/pgSQL, also behind EXECUTE. Pure. */
import type { SqlToken } from '../../../interface/sql-token.ts'
import { wordSet } from '../../../pooling/statement-names.ts'
import { type SqlStatement, splitStatements } from './sql-statements.ts'

/** Stands for an identifier that dynamic SQL computes. */
export const ANY_NAME = 'rdsproxy_any'
const ANY_VALUE = ' $0 '

export interface Body {
  /** The texts between semicolons, which include PL/pgSQL's own syntax. */
  readonly fragments: SqlStatement[]
  /** The utility statements in those fragments. */
  readonly commands: SqlStatement[]
  /** Whether it may also run other SQL. */
  isOpaque: boolean
}

const COMMANDS = wordSet('set reset discard listen unlisten load prepare deallocate close create alter drop do')
const BEFORE_COMMAND = wordSet('begin then else loop')
const AFTER_VARIABLE = wordSet(': = . [')
const AFTER_EXPRESSION = wordSet('into using loop')
const BEFORE_RELATION = wordSet('into table copy on exists references view')
/** The words that follow EXECUTE in CREATE TRIGGER and GRANT. */
const NOT_DYNAMIC = wordSet('function procedure on')
/** Keeps the time linear: each level is lexed again. */
const DEPTH_MAX = 3

const slice = ({ sql, tokens, words }: SqlStatement, start: number, end?: number): SqlStatement => ({
  sql,
  tokens: tokens.slice(start, end),
  words: words.slice(start, end),
})

/** @returns undefined unless the token is a string without escapes or continuations */
function stringOf(token: SqlToken | undefined): string | undefined {
  if (token?.kind !== 'text') return undefined
  const { source } = token
  const tagLength = source.indexOf('$', 1) + 1
  if (source[0] === '$') return source.slice(tagLength, -tagLength)
  const content = source.slice(1, -1)
  return source[0] === "'" && !/['\\]/.test(content.replaceAll("''", '')) ? content.replaceAll("''", "'") : undefined
}

/** Splits the expression at the start of `rest` at its `||`, without the arguments of calls but the first. */
function operandsOf({ tokens, words }: SqlStatement): SqlToken[][] {
  const operands: SqlToken[][] = [[]]
  let depth = 0
  let isSkipping = false
  for (const [at, token] of tokens.entries()) {
    const { source } = token
    depth += Number(source === '(') - Number(source === ')')
    isSkipping = depth > 0 && (isSkipping || source === ',')
    if (depth === 0 && AFTER_EXPRESSION.has(words[at]!)) break
    if (depth === 0 && source === '|') operands.push([])
    else if (!isSkipping) operands.at(-1)!.push(token)
  }
  return operands.filter((operand) => operand.length > 0)
}

/** Returns the text of an operand, with placeholders for quoted names and values; undefined if it can be any text. */
function templateOf(operand: readonly SqlToken[]): string | undefined {
  const source = operand.map((token) => token.source.toLowerCase()).join('')
  if (/^(?:quote_ident\(.*\)|tg_table_name|tg_table_schema|tg_relid::regclass)$/s.test(source)) return ANY_NAME
  if (/^quote_(?:literal|nullable)\(.*\)$/s.test(source)) return ANY_VALUE
  if (operand.length === 1) return stringOf(operand[0])
  const format = operand.length === 4 && source.startsWith('format(') ? stringOf(operand[2]) : undefined
  const template = format?.replace(/%%|%(?:\d+\$)?([IL])/g, (_, type) => (type === 'I' ? ANY_NAME : ANY_VALUE))
  return template?.includes('%') ? undefined : template
}

const callsAnyFunction = ({ words }: SqlStatement): boolean =>
  words.some(
    (word, at) =>
      word.includes(ANY_NAME) &&
      (at === 0 || (words[at + 1] === '(' && !BEFORE_RELATION.has(words[at - (words[at - 1] === '.' ? 3 : 1)] ?? ''))),
  )

/** Whether a DO statement is not in PL/pgSQL. */
export function hasOtherLanguage({ words }: SqlStatement): boolean {
  const language = words.indexOf('language')
  return language >= 0 && !/^'?plpgsql'?$/.test(words[language + 1] ?? '')
}

/** Returns the body of a DO statement; undefined if it cannot be read. */
export const blockOf = (statement: SqlStatement): string | undefined =>
  hasOtherLanguage(statement) ? undefined : stringOf(statement.tokens[statement.words[1] === 'language' ? 3 : 1])

/** Reads a statement that creates a temporary function in PL/pgSQL. Sequelize creates, calls and drops one in a single text. */
export function temporaryFunctionOf(statement: SqlStatement): { name: string; body: string } | undefined {
  const { words, tokens } = statement
  if (words[0] !== 'create' || !words.includes('language') || hasOtherLanguage(statement)) return undefined
  const [, name] = /^create (?:or replace )?function pg_temp \. (\w+) \(/.exec(words.slice(0, 8).join(' ')) ?? []
  const body = stringOf(tokens[words.lastIndexOf('as') + 1])
  return name === undefined || body === undefined ? undefined : { name, body }
}

function commandIn(fragment: SqlStatement): SqlStatement | undefined {
  const { words, tokens } = fragment
  const start = words.findIndex((word, at) => {
    if (!COMMANDS.has(word) || (at > 0 && !BEFORE_COMMAND.has(words[at - 1]!))) return false
    if (word === 'load' || word === 'do') return tokens[at + 1]?.kind === 'text' || words[at + 1] === 'language'
    return !AFTER_VARIABLE.has(words[at + 1] ?? '')
  })
  return start < 0 ? undefined : slice(fragment, start)
}

/** @param text undefined if it is unknown @param language in `sql`, EXECUTE runs a prepared statement */
export function readBody(text: string | undefined, language: 'sql' | 'plpgsql', tokensMax?: number): Body {
  const body: Body = { fragments: [], commands: [], isOpaque: false }

  function addText(sql: string | undefined, isPlain: boolean, depth: number): void {
    const split = sql === undefined || depth > DEPTH_MAX ? undefined : splitStatements(sql, 'standard', tokensMax)
    body.isOpaque ||= split?.isComplete !== true || split.statements.some(callsAnyFunction)
    for (const fragment of split?.statements ?? []) addFragment(fragment, isPlain, depth)
  }

  function addFragment(fragment: SqlStatement, isPlain: boolean, depth: number): void {
    const { words } = fragment
    const command = isPlain && words[0] === 'execute' ? fragment : commandIn(fragment)
    body.fragments.push(fragment)
    if (command?.words[0] === 'do') addText(blockOf(command), false, depth + 1)
    else if (command !== undefined) body.commands.push(command)
    if (isPlain) return
    const starts = words.flatMap((word, at) =>
      word === 'execute' && words[at - 1] !== '.' && !NOT_DYNAMIC.has(words[at + 1] ?? 'on') ? at + 1 : [],
    )
    for (const [index, start] of starts.entries()) {
      const parts = operandsOf(slice(fragment, start, starts[index + 1])).map(templateOf)
      addText(parts.includes(undefined) ? undefined : parts.join(''), true, depth + 1)
    }
  }

  addText(text, language === 'sql', 0)
  return body
}
