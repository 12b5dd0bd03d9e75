/**
 * Finds what a text may leave in its session. Pure. It only decides what to ask the server afterwards, so a false alarm costs
 * one query.
 *
 * Hot path of `npm run bench -- pool`: ordinary statements need two patterns and no tokens.
 */
import type { Quoting } from '../wire/lexer.ts'
import { doubtAfterSet } from './parser-settings.ts'
import {
  ANY_NAME,
  type Body,
  blockOf,
  hasOtherLanguage,
  readBody,
  temporaryFunctionOf,
} from './texts/routine-bodies.ts'
import { readSet, type SqlStatement, splitStatements, statementName } from './texts/sql-statements.ts'

/** A change of the prepared statements, which has happened when the server sends `tag`. */
export type StatementChange =
  | { readonly tag: 'PREPARE'; readonly name: string; readonly sql: string; readonly effects: Effects }
  | { readonly tag: 'DEALLOCATE'; readonly name: string }
  | { readonly tag: 'DEALLOCATE ALL' | 'DISCARD ALL' }

/**
 * - `any-state`: it may create or remove any state.
 * - `any-relation`: it uses tables or views whose names it computes.
 * - `releases`: it can end a pin.
 * - `resets`: it returns settings to their defaults.
 * - `definitions`: it may change what tables, views and functions do.
 * - `async-commit`: it may turn `synchronous_commit` off.
 * - `exclusive`: it needs a database without other sessions.
 */
export type Trait =
  | 'any-state'
  | 'any-relation'
  | 'releases'
  | 'resets'
  | 'definitions'
  | 'exclusive'
  | 'copies-in'
  | 'lists-prepared'
  | 'async-commit'

interface FoundEffects {
  traits: Set<Trait>
  /** The settings that it changes for the session. A number stands for the parameter that has the name; NaN: it is computed. */
  settings: (string | number)[]
  /** The custom variables and parser settings that it may set without changing them for the session, in the same notation. */
  variables: (string | number)[]
  /** State that the server can neither show nor reset. */
  lastingState?: string
  /** The cause of unknown effects, such as on variables and prepared statements with any names. */
  unseenState?: string
  /** The prepared statements that it runs. */
  executes: string[]
  changes: StatementChange[]
}

export type Effects = Readonly<FoundEffects>

const noEffects = (): FoundEffects => ({ traits: new Set(), settings: [], variables: [], executes: [], changes: [] })

export const NO_EFFECTS: Effects = noEffects()
export const ANY_STATE: Effects = { ...NO_EFFECTS, traits: new Set(['any-state']) }

const ORDINARY_WORDS =
  'select|insert|update|delete|merge|with|values|table|begin|start|commit|end|rollback|abort|savepoint|release|show|fetch|move|lock|notify|truncate|analyze|vacuum'
const ORDINARY = new RegExp(String.raw`^\s*(?:/\*[^*]{0,1000}(?<!/)\*/\s*)?(?:\(|(?:${ORDINARY_WORDS})\b)`, 'i')
const SUSPECT =
  /;\s*\S|set_config|advisory_[lu]|temp(?:orary)?\b|pg_prepared_s|pg_settings|dblink_connect|setseed|query_to_xml|ts_stat|synchronous_commit|u&"/i
/** Finds the names of custom settings where there are no tokens: in CREATE FUNCTION, and in very long texts. */
const CUSTOM_NAMES = /\b(?:set_config\s*\(\s*'+|set\s+(?:(?:session|local)\s+)?"?)([a-z_]\w{0,63}(?:\.\w{1,63}){1,4})/gi
const CUSTOM_NAMES_MAX = 100
const TOO_LONG = 'a text that is too long to inspect'

const customNamesIn = (text: string): string[] =>
  Array.from(text.matchAll(CUSTOM_NAMES).take(CUSTOM_NAMES_MAX), ([, name]) => name!.toLowerCase())

/** Searches a text for what the server cannot list. */
function addWithoutTokens(text: string, found: FoundEffects): void {
  const names = customNamesIn(text)
  found.settings.push(...names)
  if (names.length === CUSTOM_NAMES_MAX || /\bset_config\s*\((?!\s*'+[\w.]+'+\s*,)|\bdo\s+\$\w*\$/i.test(text))
    found.unseenState = TOO_LONG
  const [, call] = /\b(setseed|dblink_connect(?:_u)?) ?\(/i.exec(text) ?? []
  if (call !== undefined) found.lastingState = `${call.toLowerCase()}()`
}

function addVariable(name: string | number, found: FoundEffects): void {
  if (typeof name === 'number' || name.includes('.') || doubtAfterSet(name)) found.variables.push(name)
}

/** Looks for the end of a call of `set_config` only this far, which keeps the time for nested calls linear. */
const CALL_TOKENS_MAX = 100

/** @param call the tokens behind `set_config(` */
function addSetConfig(call: readonly string[], found: FoundEffects): void {
  let depth = 1
  const end = call.findIndex((word) => {
    depth += Number(word === '(') - Number(word === ')')
    return depth === 0
  })
  const isAlone = call[1] === ',' || (call[1] === '::' && call[3] === ',')
  const [, literal, parameter] = (isAlone && /^(?:[eE]?'([\w.]+)'|\$(\d+))$/.exec(call[0]!)) || []
  const name = literal?.toLowerCase() ?? Number(parameter)
  if (name === 'seed') found.lastingState = 'SET seed'
  if (call[end - 2] === ',' && /^(?:true|'t(?:rue)?')$/.test(call[end - 1]!)) return void addVariable(name, found)
  found.settings.push(name)
  // A built-in setting may be one that this user cannot replay, in a branch that has not run.
  if (literal?.includes('.') !== true) found.traits.add('any-state')
}

/** @param call the first tokens behind the parenthesis of a function that runs its argument */
function addQueryArgument([query = '', next = '']: readonly string[], found: FoundEffects): void {
  if (!/^(?:'|\$\D)/.test(query) || !',)'.includes(next) || SUSPECT.test(query)) found.unseenState = 'dynamic SQL'
}

function addFunctions({ words, tokens }: SqlStatement, found: FoundEffects): void {
  for (const [at, word] of words.entries()) {
    const isCall = words[at + 1] === '('
    if (word === 'set_config' && isCall) addSetConfig(words.slice(at + 2, at + CALL_TOKENS_MAX), found)
    else if (isCall && /^(?:setseed|dblink_connect(?:_u)?)$/.test(word)) found.lastingState = `${word}()`
    else if (isCall && /^(?:query_to_xml|ts_stat$)/.test(word)) addQueryArgument(words.slice(at + 2, at + 4), found)
    else if (isCall && /^u&"/i.test(tokens[at]!.source)) found.unseenState = 'a function name with Unicode escapes'
    else if (word === 'pg_prepared_statements') found.traits.add('lists-prepared')
    else if (word.startsWith('pg_advisory_unlock')) found.traits.add('any-state').add('releases')
    else if (
      /^pg_(?:try_)?advisory_lock|^pg_temp/.test(word) ||
      (word === 'pg_settings' && words[0] === 'update') ||
      (/^temp(?:orary)?$/.test(word) && /^(?:into|local|global)$/.test(words[at - 1] ?? ''))
    )
      found.traits.add('any-state')
  }
}

function addSet(statement: SqlStatement, found: FoundEffects): void {
  const { name, isLocal } = readSet(statement)
  if (name === 'seed') found.lastingState = 'SET seed'
  else if (isLocal) return void addVariable(name, found)
  else if (name === 'characteristics') found.traits.add('any-state')
  else found.settings.push(name)
  if (/^(?:default|local)$/.test(statement.words.at(-1)!)) found.traits.add('any-state').add('resets')
}

function addPrepare(statement: SqlStatement, found: FoundEffects): void {
  if (statement.tokens[2]?.kind === 'text') return
  const effects = noEffects()
  addFunctions(statement, effects)
  found.changes.push({ tag: 'PREPARE', name: statementName(statement.words[1]), sql: statement.sql, effects })
}

function addExecute({ words }: SqlStatement, found: FoundEffects): void {
  const at = words.indexOf('execute')
  if (at < 0) return
  const name = statementName(words[at + 1])
  if (found.changes.every((change) => 'name' in change && change.name !== name)) found.executes.push(name)
  for (const change of found.changes) if (change.tag === 'PREPARE' && change.name === name) merge(change.effects, found)
}

function merge(effects: Effects, found: FoundEffects): void {
  const { traits, settings, variables, executes, lastingState, unseenState } = effects
  found.traits = found.traits.union(traits)
  found.settings = [...new Set([...found.settings, ...settings])]
  found.variables = [...new Set([...found.variables, ...variables])]
  if (lastingState !== undefined) found.lastingState ??= lastingState
  if (unseenState !== undefined) found.unseenState ??= unseenState
  found.executes = [...new Set([...found.executes, ...executes])]
}

const sizeOf = ({ traits, settings, variables, executes, lastingState, unseenState }: Effects): number =>
  traits.size + settings.length + variables.length + executes.length + Number(!!lastingState) + Number(!!unseenState)

/** Joins the effects of routines. @returns `known` itself if `more` adds nothing */
export function joinEffects(known: Effects, more: Effects): Effects {
  if (more === NO_EFFECTS || more === known) return known
  const found = { ...known }
  merge(more, found)
  return sizeOf(found) === sizeOf(known) ? known : found
}

/** Returns what a routine's own statements may leave in its caller's session. @param routine its name for the log */
export function effectsOfBody({ fragments, commands, isOpaque }: Body, routine: string): Effects {
  const found = noEffects()
  for (const fragment of fragments) {
    const { words, sql } = fragment
    addFunctions(fragment, found)
    if (sql.includes(ANY_NAME)) found.traits.add('any-relation')
    if (/synchronous_commit/i.test(sql)) found.traits.add('async-commit')
    if (words.includes('hold') && words.includes('cursor')) found.traits.add('any-state')
    if (words.includes('pg_settings') && words.includes('update')) found.traits.add('any-state')
  }
  for (const command of commands) {
    // Temporary objects change no definition that another session uses.
    if (/^temp(?:orary)?$/.test(command.words[1] ?? '')) found.traits.add('any-state')
    else addStatement(command, found)
  }
  // The routine's parameters are not those of the client's statement.
  for (const list of ['settings', 'variables'] as const)
    found[list] = found[list].map((name) => (typeof name === 'number' || name.includes(ANY_NAME) ? Number.NaN : name))
  // Only the server knows whether a branch has run.
  if (found.changes.length > 0 || found.settings.some((name) => !`${name}`.includes('.'))) found.traits.add('any-state')
  if (isOpaque) found.unseenState = `dynamic SQL in ${routine}`
  return joinEffects(NO_EFFECTS, found)
}

function addStatement(statement: SqlStatement, found: FoundEffects): void {
  const { words, tokens, sql } = statement
  const [first = '', second] = words
  if (first === 'prepare') return void addPrepare(statement, found)
  addFunctions(statement, found)
  if (first === 'execute' || first === 'explain' || first === 'create') addExecute(statement, found)
  const { traits } = found
  switch (first) {
    case 'set':
      addSet(statement, found)
      break
    case 'discard':
    case 'reset':
      if (first === 'discard' && second === 'all') found.changes.push({ tag: 'DISCARD ALL' })
      if (first === 'reset') addVariable(readSet(statement).name, found)
      traits.add('any-state').add('resets').add('releases')
      break
    case 'deallocate': {
      const isAll = words.at(-1) === 'all' && tokens.at(-1)?.kind === 'word'
      found.changes.push(isAll ? { tag: 'DEALLOCATE ALL' } : { tag: 'DEALLOCATE', name: statementName(words.at(-1)) })
      traits.add('releases')
      break
    }
    case 'close':
    case 'unlisten':
      traits.add('releases')
      break
    case 'declare':
    case 'explain':
      if (words.includes('hold') || words.includes('create')) traits.add('any-state')
      break
    case 'copy':
      traits.add('copies-in')
      break
    case 'load':
      found.lastingState = 'LOAD'
      break
    case 'listen':
    case 'call':
      traits.add('any-state')
      break
    default:
      if (first === 'execute' || ORDINARY.test(first)) break
      // A function may be dropped again before the catalog is read.
      if (first === 'create') found.settings.push(...customNamesIn(sql))
      if (first === 'alter') found.variables.push(...customNamesIn(sql))
      if (second === 'database') traits.add('exclusive')
      traits.add('any-state').add('definitions')
  }
}

/** Bounds the time for lexing the DO blocks of one text, each of which is a single token of it. */
const BLOCK_CHARS_MAX = 1 << 15

/** A temporary function counts as a block, as it may be gone before the catalog is read. */
function addBlocks(statements: readonly SqlStatement[], found: FoundEffects): void {
  const blocks = statements.filter((each) => each.words[0] === 'do' || temporaryFunctionOf(each) !== undefined)
  if (blocks.some(hasOtherLanguage)) found.lastingState = 'DO in a language that cannot be inspected'
  if (blocks.reduce((chars, { sql }) => chars + sql.length, 0) > BLOCK_CHARS_MAX) found.unseenState = TOO_LONG
  else
    for (const block of blocks) {
      const { name = 'DO', body = blockOf(block) } = temporaryFunctionOf(block) ?? {}
      merge(effectsOfBody(readBody(body, 'plpgsql'), name), found)
    }
}

export function effectsOf(text: string, quoting: Quoting): Effects {
  if (ORDINARY.test(text) && !SUSPECT.test(text)) return NO_EFFECTS
  const { statements, isComplete } = splitStatements(text, quoting)
  const found = noEffects()
  if (/synchronous_commit/i.test(text)) found.traits.add('async-commit')
  // The text of a PREPARE that is cut off cannot be replayed, so it pins.
  if (!isComplete && statements.at(-1)?.words[0] === 'prepare') statements.pop()
  for (const statement of statements) addStatement(statement, found)
  addBlocks(statements, found)
  if (!isComplete) {
    found.traits.add('any-state').add('definitions')
    addWithoutTokens(text, found)
  }
  return found
}
