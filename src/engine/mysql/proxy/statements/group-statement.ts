/** Classifies the statements of a multi-master cluster: which are refused, and which need the DDL lock as they change the schema. Pure. */
import { DEFAULT_QUOTING, literalValue, type Quoting, type Token, tokensOf } from '../../wire/lexer.ts'
import { applyEdits, type Edit, splitStatements } from './statement-edits.ts'

export interface StatementEffect {
  /** Completes "A multi-master cluster does not support …". */
  readonly unsupported?: string
  readonly changesSchema: boolean
  /** The procedures that it calls, in lower case and without their schemas. */
  readonly calls: readonly string[]
}

const HARMLESS: StatementEffect = { changesSchema: false, calls: [] }

/** Accounts count as schema. The statement that `EXECUTE` runs is not known. */
const SCHEMA_VERBS = 'CREATE|ALTER|DROP|RENAME|TRUNCATE|GRANT|REVOKE|OPTIMIZE|REPAIR|ANALYZE|IMPORT|EXECUTE'
const SCHEMA_VERB = new RegExp(`^(?:${SCHEMA_VERBS})$`)
/** A statement may begin with a comment. Most texts need no tokens. */
const MAY_MATTER = new RegExp(`(?:^|;)\\s*(?:[/#-]|(?:${SCHEMA_VERBS}|CALL|SET|XA)\\b)`, 'i')
const KEYWORD = new RegExp(`(?:${SCHEMA_VERBS}|CALL|XA|PASSWORD|ROLE|SERIALIZABLE)\\b`, 'i')
const LATER_SCHEMA_CHANGE = new RegExp(`;\\s*(?:${SCHEMA_VERBS}|CALL)\\b`, 'i')

export const NO_SERIALIZABLE =
  'the isolation level SERIALIZABLE, because writers do not see the read locks of each other. Use REPEATABLE READ or READ COMMITTED'
const NO_CASCADE =
  'foreign keys with CASCADE, SET NULL or SET DEFAULT, because conflicts of the rows that they change would not be found. Use RESTRICT'
const NO_OTHER_ENGINE =
  'tables of other engines than InnoDB, because their changes cannot be rolled back after a conflict'
const NO_EVENTS = 'events, because it has no event scheduler'
const NO_XA = 'XA transactions, because a prepared one would keep other writers from changing the schema'
const NO_EXTERNAL_SOURCE = 'replication from an external source, because it could change the schema while others write'

const EXTERNAL_SOURCE_PROCEDURE = /^rds_(?:set_external_source|start_replication|gtid_purged|skip_)/
const OTHER_ENGINE = /^(?:MYISAM|MEMORY|HEAP|CSV|ARCHIVE|BLACKHOLE|MERGE|MRG_MYISAM)$/

/** Returns the tokens without the marks of comments that the server runs, such as `/*!50003`. */
const codeOf = (text: string, quoting: Quoting): readonly Token[] =>
  [...tokensOf(text, quoting)].filter(({ kind }) => kind !== 'comment')

/** Returns a word, or what is in quotes, in upper case. */
const nameOf = (token: Token | undefined): string =>
  token === undefined || token.kind === 'word' || token.kind === 'symbol'
    ? (token?.source ?? '')
    : token.source.slice(1, -1).toUpperCase()

/** @param at the index of `CALL` */
function calledProcedure(tokens: readonly Token[], at: number): string {
  // A point belongs to the word beside it.
  let last = at + 1
  while (tokens[last]?.source.endsWith('.') || tokens[last + 1]?.source.startsWith('.')) last++
  const token = tokens[last]
  return (
    token?.kind === 'word' ? token.source.replace(/^.*\./s, '') : nameOf(token).replaceAll('``', '`')
  ).toLowerCase()
}

const callsIn = (tokens: readonly Token[]): readonly string[] =>
  tokens.flatMap(({ source }, i) => (source === 'CALL' ? calledProcedure(tokens, i) : []))

function unsupportedIn(statement: readonly Token[]): string | undefined {
  const words = statement.map(({ source }) => source)
  const [verb, second] = words
  if (verb === 'XA' && (second === 'START' || second === 'BEGIN')) return NO_XA
  if (verb === 'CALL' && EXTERNAL_SOURCE_PROCEDURE.test(calledProcedure(statement, 0))) return NO_EXTERNAL_SOURCE
  if (verb === 'SET') {
    const isSerializable = (token: Token, i: number): boolean =>
      nameOf(token) === 'SERIALIZABLE' &&
      (words[i - 1] === 'LEVEL' || words.slice(Math.max(i - 3, 0), i).some((word) => word.endsWith('_ISOLATION')))
    return statement.some(isSerializable) ? NO_SERIALIZABLE : undefined
  }
  if ((verb !== 'CREATE' && verb !== 'ALTER') || second === 'TEMPORARY') return undefined
  if (
    verb === 'CREATE' &&
    words.some((word, i) => word === 'ON' && words[i + 1] === 'SCHEDULE') &&
    words.includes('EVENT')
  )
    return NO_EVENTS
  if (second !== 'TABLE') return undefined
  for (const [i, word] of words.entries()) {
    if (word === 'SELECT') break
    const isAction = word === 'ON' && (words[i + 1] === 'DELETE' || words[i + 1] === 'UPDATE')
    if (isAction && (words[i + 2] === 'CASCADE' || words[i + 2] === 'SET')) return NO_CASCADE
    if (word === 'ENGINE' && OTHER_ENGINE.test(nameOf(statement[words[i + 1] === '=' ? i + 2 : i + 1])))
      return NO_OTHER_ENGINE
  }
  return undefined
}

/** @param at the index of a word that may begin a statement */
function beginsSchemaChange(tokens: readonly Token[], at: number): boolean {
  const [verb = '', second, third] = tokens.slice(at, at + 3).map(({ source }) => source)
  if (verb === 'SET') return second === 'PASSWORD' || (second === 'DEFAULT' && third === 'ROLE')
  // `TRUNCATE(x, 2)` is a function.
  return SCHEMA_VERB.test(verb) && second !== 'TEMPORARY' && second !== '('
}

/** @param text one or several statements */
export function effectOf(text: string, quoting = DEFAULT_QUOTING): StatementEffect {
  if (!MAY_MATTER.test(text) || !KEYWORD.test(text)) return HARMLESS
  const statements = splitStatements(codeOf(text, quoting))
  const unsupported = statements.map(unsupportedIn).find((reason) => reason !== undefined)
  // Where a text in quotes ends depends on `sql_mode` then, which an earlier statement may change.
  const isAmbiguous = /\\['"]/.test(text) && LATER_SCHEMA_CHANGE.test(text)
  return {
    ...(unsupported !== undefined && { unsupported }),
    changesSchema: isAmbiguous || statements.some((statement) => beginsSchemaChange(statement, 0)),
    calls: statements.flatMap((statement) => (statement[0]?.source === 'CALL' ? calledProcedure(statement, 0) : [])),
  }
}

/** The effect of a procedure's body, in which a statement can begin after many words: rather too much than too little. */
export function effectOfBody(body: string): StatementEffect {
  // The catalog shows strings without their escapes, so the lexer also starts again wherever a statement can follow a string.
  const parts = [body, ...[/;/, /;|\n|\*\/|\b(?:THEN|DO)\b/i].flatMap((separator) => body.split(separator))]
  const tokens = parts.flatMap((part) => codeOf(`${part}\n;`, { hasBackslashEscapes: false }))
  return { changesSchema: tokens.some((_, i) => beginsSchemaChange(tokens, i)), calls: [...new Set(callsIn(tokens))] }
}

const firstWord = (text: string): string => tokensOf(text).next().value?.source ?? ''

export const isBegin = (text: string): boolean => /^\s*(?:BEGIN|START\s+TRANSACTION)\b[^;]*;?\s*$/i.test(text)

/** Returns whether a session has table locks after a statement; undefined if the statement does not change that. */
export function leavesTablesLocked(text: string): boolean | undefined {
  if (/^\s*LOCK\s+TABLES?\b/i.test(text)) return true
  return /^\s*UNLOCK\s+TABLES?\b/i.test(text) || isBegin(text) ? false : undefined
}

/** Whether a statement is likely to write. The server refuses those that this misses. */
export const isLikelyWrite = (text: string): boolean =>
  /^(?:INSERT|UPDATE|DELETE|REPLACE|LOAD|LOCK|CALL)$/.test(firstWord(text)) || /\bFOR\s+UPDATE\b/i.test(text)

const CONSISTENCY = /^(@@(?:SESSION\.|LOCAL\.)?)?AURORA_MM_SESSION_CONSISTENCY_LEVEL$/
const OWN_CONSISTENCY = '@@SESSION.group_replication_consistency'
const LEVELS: Readonly<Record<string, string>> = {
  INSTANCE_RAW: "'EVENTUAL'",
  REGIONAL_RAW: "'BEFORE'",
  DEFAULT: 'DEFAULT',
}
const SHOWN_LEVEL = `IF(${OWN_CONSISTENCY} LIKE 'BEFORE%', 'REGIONAL_RAW', 'INSTANCE_RAW')`

/**
 * Translates Aurora's variable `aurora_mm_session_consistency_level`. The server refuses values that are not translated.
 * @returns undefined if the text does not use it
 */
export function translateConsistency(text: string, quoting = DEFAULT_QUOTING): string | undefined {
  if (!/aurora_mm_session/i.test(text)) return undefined
  const tokens = [...tokensOf(text, quoting)]
  const edits = splitStatements(tokens).flatMap((statement) =>
    statement.flatMap(({ source, start, end }, i): readonly Edit[] => {
      const [isVariable, prefix] = CONSISTENCY.exec(source) ?? []
      if (isVariable === undefined) return []
      const value = statement[i + 2]
      if (statement[0]?.source !== 'SET' || statement[i + 1]?.source !== '=' || value === undefined)
        return prefix === undefined ? [] : [{ start, end, text: SHOWN_LEVEL }]
      const level = LEVELS[(literalValue(value) ?? value.source).toUpperCase()]
      const name = { start, end, text: `${prefix ?? ''}group_replication_consistency` }
      return level === undefined ? [name] : [name, { start: value.start, end: value.end, text: level }]
    }),
  )
  return applyEdits(text, tokens, edits)
}
