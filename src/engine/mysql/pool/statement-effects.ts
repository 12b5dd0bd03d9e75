/** Finds what one statement does to its session, as far as the server's session trackers do not report it. Pure. */

import type { Consistency } from '../../interface/pool-protocol.ts'
import { literalValue, type Quoting, type Token } from '../wire/lexer.ts'
import { clientError } from './client-errors.ts'
import { effectOfChange, effectOfOther, type FoundRowsEffect } from './found-rows.ts'
import { COUNTERS_PIN, findStatusRead, type StatusRead } from './session-status.ts'
import { CONSISTENCY_VARIABLE, type Edit, standInFor } from './substitutions.ts'

export interface TableName {
  readonly schema: string | undefined
  readonly name: string
}

/** `opaque` stands for text that was not lexed, and may be several statements. */
export type Action =
  | { readonly is: 'select' | 'change' | 'call' | 'opaque' | 'other' | 'ddl' | 'rename' | 'use' | 'role' | 'end' }
  | { readonly is: 'openHandler' | 'closeHandler' | 'releaseLocks' | 'savepoint' }
  | { readonly is: 'diagnostics'; readonly condition?: ConditionRead }
  | { readonly is: 'lock' | 'unlock'; readonly lock: 'FLUSH TABLES WITH READ LOCK' | 'LOCK INSTANCE' }
  | { readonly is: 'begin'; readonly isReadOnly: boolean | undefined }
  | { readonly is: 'createTemporary' | 'dropTables'; readonly tables: readonly TableName[] }
  | {
      readonly is: 'prepare'
      readonly name: string
      readonly text: string | undefined
      readonly variable: string | undefined
    }
  | { readonly is: 'execute' | 'deallocate'; readonly name: string }
  | { readonly is: 'kill'; readonly id: number | 'self'; readonly isQueryOnly: boolean }
  | { readonly is: 'warnings'; readonly isErrorsOnly: boolean; readonly offset: number; readonly count: number }
  | SetAction

/** `GET DIAGNOSTICS CONDITION`, with the place of the condition's number, which is a literal or a user variable. */
export interface ConditionRead {
  readonly start: number
  readonly end: number
  readonly number: number
  readonly variable: string | undefined
  /** The names of the items that it reads, such as `MESSAGE_TEXT`. */
  readonly items: readonly string[]
}

interface SetAction {
  readonly is: 'set'
  readonly settings: readonly string[]
  /** Whether it changes only the session, and reads no table and calls no routine. */
  readonly isLocal: boolean
  readonly consistency: Consistency | 'default' | undefined
  readonly edits: readonly Edit[]
}

/** Stands for a lock whose name is the first parameter of a prepared statement. */
export const FIRST_PARAMETER = Symbol('first parameter')

export interface Statement {
  readonly action: Action
  /** The user variables that it may assign, in lower case. */
  readonly variables?: readonly string[]
  /** The arguments of `GET_LOCK`; undefined for an expression. */
  readonly locks?: readonly (string | typeof FIRST_PARAMETER | undefined)[]
  readonly releasesLock?: boolean
  readonly setsInsertId?: boolean
  readonly foundRows?: FoundRowsEffect | undefined
  /** Whether a `COMMIT` or `ROLLBACK` disconnects the client. */
  readonly releases?: 'always' | 'by-completion-type' | undefined
  readonly status?: StatusRead | undefined
  readonly createsTable?: boolean
  /** The cause of a pin whose end the pool cannot see. */
  readonly pin?: string | undefined
}

/** One statement. The tokens are those of `tokensOf`, without comments. */
export interface StatementText {
  readonly sql: string
  readonly tokens: readonly Token[]
  readonly quoting: Quoting
}

const stringOf = (token: Token | undefined, quoting: Quoting): string | undefined =>
  token?.kind === 'text' ? literalValue(token, quoting) : undefined

function nameOf(sql: string, { kind, source, start, end }: Token): string {
  const isQuoted = kind === 'name' || kind === 'text'
  return isQuoted ? source.slice(1, -1).replaceAll(source[0]!.repeat(2), source[0]!) : sql.slice(start, end)
}

/** Returns the user variable at a token, which may begin with a keyword, as in `INTO@a`. */
function variableAt({ sql, tokens }: StatementText, i: number): string | undefined {
  const [token, next] = [tokens[i], tokens[i + 1]]
  const name = token?.kind === 'word' ? /^\w*@([^@]*)$/.exec(nameOf(sql, token))?.[1] : undefined
  return (name === '' && next !== undefined ? nameOf(sql, next) : name)?.toLowerCase()
}

/** Splits at the commas outside of parentheses. */
function splitList(tokens: readonly Token[]): Token[][] {
  const items: Token[][] = [[]]
  let depth = 0
  for (const token of tokens) {
    depth += token.source === '(' ? 1 : token.source === ')' ? -1 : 0
    if (token.source === ',' && depth === 0) items.push([])
    else items.at(-1)!.push(token)
  }
  return items
}

function tableOf(sql: string, tokens: readonly Token[]): TableName {
  const parts: string[] = []
  for (const [i, token] of tokens.entries()) {
    if (i > 0 && !tokens[i - 1]!.source.endsWith('.') && !token.source.startsWith('.')) break
    parts.push(...(token.kind === 'word' ? nameOf(sql, token).split('.', 3).filter(Boolean) : [nameOf(sql, token)]))
  }
  return { schema: parts.at(-2), name: parts.at(-1) ?? '' }
}

const LEVELS = ['off', 'eventual', 'session', 'global', 'default'] as const
/** The calls and the one subquery with which drivers edit `sql_mode`. */
const LOCAL_CALL = /^(?:CONCAT|CONCAT_WS|REPLACE|IF|IFNULL|NULLIF|CAST|CONVERT|[^\w`"]+)$/
const NOT_LOCAL = /^(?:@@)?(?:GLOBAL|PERSIST|PERSIST_ONLY|PASSWORD|DEFAULT)\b/

function readSet({ sql, tokens }: StatementText): SetAction {
  const items = splitList(tokens.slice(1))
  const settings: string[] = []
  const edits: Edit[] = []
  let consistency: SetAction['consistency']
  for (const item of items) {
    const [target, ...rest] = /^(?:SESSION|LOCAL)$/.test(item[0]?.source ?? '') ? item.slice(1) : item
    const name = /^(?:@@(?:session\.|local\.)?)?(\w+)$/.exec(target ? nameOf(sql, target).toLowerCase() : '')?.[1]
    if (name === undefined || !/^[:=]$/.test(rest[0]?.source ?? '')) continue
    const [first, ...others] = rest.slice(rest[0]!.source === ':' ? 2 : 1)
    // The server evaluates other values, and reports the change. Literals also work on a server without our plugin.
    if (name !== CONSISTENCY_VARIABLE || others.length > 0 || !/^['"`A-Z]/.test(first?.source ?? '')) {
      settings.push(name)
      continue
    }
    const value = nameOf(sql, first!)
    consistency = LEVELS.find((level) => level === (value.toLowerCase() || 'off'))
    if (consistency === undefined)
      throw clientError('WrongValue', `Variable '${name}' can't be set to the value of '${value.slice(0, 200)}'`)
    const text = ` ${standInFor(`@@${name}`)} = '${consistency === 'off' ? '' : consistency}'`
    edits.push({ start: item[0]!.start, end: item.at(-1)!.end, text })
  }
  const isLocal =
    !items.some(([first]) => NOT_LOCAL.test(first?.source ?? '')) &&
    tokens.every(
      ({ source }, i) =>
        source !== 'FROM' && source !== 'TABLE' && (source !== '(' || LOCAL_CALL.test(tokens[i - 1]!.source)),
    )
  return { is: 'set', settings, isLocal, consistency, edits }
}

/** Enough tokens for the longest pattern below. */
const HEAD_TOKENS = 12

/** Actions that the first words decide. The first match counts. */
const BY_HEAD: readonly (readonly [RegExp, Action])[] = [
  [/^(?:SELECT|DO) RELEASE_ALL_LOCKS \( \)(?: AS \S+)?$/, { is: 'releaseLocks' }],
  [/^(?:(?:SELECT|WITH|TABLE|VALUES)\b|\()/, { is: 'select' }],
  [/^(?:INSERT|UPDATE|DELETE|REPLACE|DO|LOAD)\b/, { is: 'change' }],
  [/^CALL\b/, { is: 'call' }],
  [/^USE\b/, { is: 'use' }],
  [/^SAVEPOINT\b/, { is: 'savepoint' }],
  [/^SET ROLE\b/, { is: 'role' }],
  [/^(?:GRANT|REVOKE|SET PASSWORD|SET DEFAULT ROLE)\b/, { is: 'ddl' }],
  [/^(?:COMMIT|ROLLBACK)(?: WORK)?(?: AND NO CHAIN)?(?:(?: NO)? RELEASE)?$/, { is: 'end' }],
  [/^GET (?:CURRENT )?DIAGNOSTICS\b(?! CONDITION )/, { is: 'diagnostics' }],
  [/^SHOW COUNT \(/, { is: 'diagnostics' }],
  [/^HANDLER (?:\S+ ){1,3}OPEN\b/, { is: 'openHandler' }],
  [/^HANDLER \S+ CLOSE$/, { is: 'closeHandler' }],
  [/^FLUSH (?:\w+ )?TABLES? WITH READ LOCK/, { is: 'lock', lock: 'FLUSH TABLES WITH READ LOCK' }],
  [/^UNLOCK TABLE/, { is: 'unlock', lock: 'FLUSH TABLES WITH READ LOCK' }],
  [/^LOCK INSTANCE/, { is: 'lock', lock: 'LOCK INSTANCE' }],
  [/^UNLOCK INSTANCE/, { is: 'unlock', lock: 'LOCK INSTANCE' }],
]

function actionOf(text: StatementText, head: string): Action {
  const { sql, tokens, quoting } = text
  const known = BY_HEAD.find(([pattern]) => pattern.test(head))
  if (known !== undefined) return known[1]
  if (/^SET\b/.test(head)) return readSet(text)
  if (/^(?:BEGIN|START TRANSACTION)\b/.test(head))
    return { is: 'begin', isReadOnly: head.includes('READ') ? head.includes('READ ONLY') : undefined }

  const after = (words: RegExp): readonly Token[] | undefined => {
    const found = words.exec(head)?.[0]
    return found === undefined ? undefined : tokens.slice(found.split(' ').length - 1)
  }
  const [argument] = after(/^GET (?:CURRENT )?DIAGNOSTICS CONDITION /) ?? []
  if (argument) {
    const at = tokens.indexOf(argument)
    const { end } = (argument.source === '@' && tokens[at + 1]) || argument
    const items = tokens.filter((_, i) => tokens[i - 1]?.source === '=').map(({ source }) => source)
    const number = Number(nameOf(sql, argument))
    return {
      is: 'diagnostics',
      condition: { start: argument.start, end, number, variable: variableAt(text, at), items },
    }
  }
  const created = after(/^CREATE TEMPORARY TABLE (?:IF NOT EXISTS )?/)
  if (created) return { is: 'createTemporary', tables: [tableOf(sql, created)] }
  const dropped = after(/^DROP (?:TEMPORARY )?TABLES? (?:IF EXISTS )?/)
  if (dropped) return { is: 'dropTables', tables: splitList(dropped).map((item) => tableOf(sql, item)) }

  const named = after(/^(?:PREPARE|EXECUTE|DEALLOCATE PREPARE|DROP PREPARE) /)
  if (named) {
    const name = nameOf(sql, named[0]!).replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
    if (!head.startsWith('PREPARE')) return { is: head.startsWith('EXECUTE') ? 'execute' : 'deallocate', name }
    return { is: 'prepare', name, text: stringOf(tokens[3], quoting), variable: variableAt(text, 3) }
  }

  const kill = /^KILL (QUERY |CONNECTION )?(?:['"]?(\d+)['"]?|CONNECTION_ID \( \))$/.exec(head)
  if (kill) return { is: 'kill', id: kill[2] ? Number(kill[2]) : 'self', isQueryOnly: /QUERY/.test(kill[1] ?? '') }
  const shown = /^SHOW (WARNINGS|ERRORS)(?: LIMIT (?:(\d+) , )?(\d+)(?: OFFSET (\d+))?)?$/.exec(head)
  if (shown)
    return {
      is: 'warnings',
      isErrorsOnly: shown[1] === 'ERRORS',
      offset: Number(shown[2] ?? shown[4] ?? 0),
      count: Number(shown[3] ?? Infinity),
    }
  if (head.startsWith('ALTER TABLE') && tokens.some(({ source }) => source === 'RENAME')) return { is: 'rename' }
  return { is: /^(?:CREATE|ALTER|DROP|RENAME)\b/.test(head) ? 'ddl' : 'other' }
}

/** Whether a name means the same in every character set and `sql_mode`, and can stand between any quotes. */
export const isPlainName = (name: string): boolean => /^[ -~]{1,64}$/.test(name) && !/['`\\]|^ | $/.test(name)

function foundRowsEffect({ is }: Action, tokens: readonly Token[]): FoundRowsEffect | undefined {
  const code = tokens.map(({ kind, source }) => (kind === 'text' || kind === 'name' ? '?' : source)).join(' ')
  if (is === 'releaseLocks') return 'sets'
  if (is === 'select') return /\b(?:SQL_CALC_FOUND_ROWS|INTO)\b/.test(code) ? 'sets' : 'rows'
  return is === 'change' ? effectOfChange(code) : effectOfOther(code)
}

/** @throws ClientError for an invalid consistency level */
export function readStatement(text: StatementText): Statement {
  const { tokens, quoting } = text
  const head = tokens
    .slice(0, HEAD_TOKENS)
    .map(({ source }) => source)
    .join(' ')
  const action = actionOf(text, head)
  const has = (word: RegExp): boolean => tokens.some(({ kind, source }) => kind !== 'text' && word.test(source))
  // In other statements, `@` belongs to an account.
  const assigns =
    /^(?:SET\b(?! ROLE| DEFAULT| PASSWORD)|(?:CALL|EXECUTE|GET|LOAD)\b)/.test(head) ||
    has(/^:$/) ||
    ((action.is === 'select' || /^(?:EXPLAIN|DESC|DESCRIBE)\b/.test(head)) && has(/^INTO\b/))
  const variables = assigns ? tokens.flatMap((_, i) => variableAt(text, i) ?? []) : []
  const firstParameter = tokens.find(({ kind }) => kind === 'parameter')
  const locks = tokens.flatMap(({ source }, i): NonNullable<Statement['locks']> => {
    if (!/^[`"]?GET_LOCK[`"]?$/i.test(source) || tokens[i + 1]?.source !== '(') return []
    if (tokens[i + 3]?.source !== ',') return [undefined]
    return [tokens[i + 2] === firstParameter ? FIRST_PARAMETER : stringOf(tokens[i + 2], quoting)]
  })
  const status = findStatusRead(tokens, head)
  // The statement may begin a measurement with the connection's counters.
  const pinOfCounters = status?.hasCounters || /^FLUSH (?:\w+ )?STATUS\b/.test(head) ? COUNTERS_PIN : undefined
  const end = /^(?:COMMIT|ROLLBACK)(?: WORK)?(?: AND(?: NO)? CHAIN)?( RELEASE)?$/.exec(head)
  return {
    action,
    variables: variables.filter(isPlainName),
    locks,
    releasesLock: has(/^RELEASE_(?:LOCK|ALL_LOCKS)$/),
    setsInsertId: tokens.some(({ source }, i) => source === 'LAST_INSERT_ID' && tokens[i + 2]?.source !== ')'),
    foundRows: foundRowsEffect(action, tokens),
    releases: end === null ? undefined : end[1] === undefined ? 'by-completion-type' : 'always',
    status,
    createsTable: /^CREATE (?:TEMPORARY )?TABLE /.test(head),
    pin: variables.every(isPlainName) ? pinOfCounters : 'a user variable with special characters in its name',
  }
}
