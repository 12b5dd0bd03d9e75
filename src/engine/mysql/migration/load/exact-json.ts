/**
 * Keeps the values of JSON documents. MySQL transfers documents as text. Its JSON parser turns dates, times and binary values into
 * strings, rounds decimals to doubles, and can change the last bits of a double. Its SQL parser is exact, so such a document is built
 * by an expression. Texts are bytes (`latin1`). Pure.
 */
import { EngineError } from '../../../interface/engine-error.ts'
import { literal, literalFor } from '../../sql/quoting.ts'
import { DEFAULT_QUOTING, type Quoting } from '../../wire/lexer.ts'

/** A number with an exponent, more than 15 digits, or the trailing zero of a decimal. A match inside a string is harmless. */
const FRAGILE_NUMBER = /(?:^|[ [])-?(?:[\d.]{1,24}e|(?=\d{1,65}\.)[\d.]{17}|\d{19}|\d{1,15}\.\d{1,15}0\b)/
/** The parser makes an integer unsigned from 2^32 on. */
const LARGE_INTEGER = /(?:^|[ [])\d{10}/
const FRAGILE_TYPE = /DECIMAL|UNSIGNED|DATE|TIME|BLOB|BIT|OPAQUE/
const WORD = /[\w.+-]+/y
const PUNCTUATION: Readonly<Record<string, string>> = {
  '{': 'JSON_OBJECT(',
  '[': 'JSON_ARRAY(',
  '}': ')',
  ']': ')',
  ':': ',',
}

/** The text of each type. */
const SHAPES: Readonly<Record<string, RegExp>> = {
  OBJECT: /^\{/,
  ARRAY: /^\[/,
  NULL: /^null/,
  BOOLEAN: /^[tf]/,
  DATE: /^"\d{4}-\d\d-\d\d"$/,
  TIME: /^"-?[\d:]+\.\d{6}"$/,
  DATETIME: /^"[\d-]+ [\d:.]+"$/,
  TIMESTAMP: /^"[\d-]+ [\d:.]+"$/,
  OPAQUE: /^"base64:type/,
  STRING: /^"/,
}
const OF_NUMBERS = /^-?\d/
const SYNONYMS: Readonly<Record<string, string>> = { BLOB: 'OPAQUE', BIT: 'OPAQUE' }

/**
 * Returns an expression that describes the types in a document, for `exactJson`. MySQL 5.7 cannot list them, but finds the real
 * strings among the values that are printed as strings.
 */
export function typesExpression(column: string, release: number): string {
  const values = `JSON_EXTRACT(${column}, '$**.*', '$**[*]')`
  if (release >= 80004)
    return `CONCAT_WS(',', JSON_TYPE(${column}), (SELECT GROUP_CONCAT(IFNULL(JSON_TYPE(borealis_value), 'NULL'))
      FROM JSON_TABLE(${values}, '$[*]' COLUMNS (borealis_value JSON PATH '$')) AS borealis_values))`
  const mayHaveOthers = ['"____-__-__"', ':__.______"', '"base64:type'].map((each) => `${column} LIKE '%${each}%'`)
  return `IF(${mayHaveOthers.join(' OR ')}, CONCAT(JSON_TYPE(${column}), ' strings ', IFNULL(JSON_SEARCH(${values}, 'all', '%'), '')), '')`
}

/** Returns the significant digits of a number. */
export const digitsOf = (number: string): string => number.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '')

/** MySQL prints a double with the fewest digits that identify it, so any other fraction is a decimal. */
function guessType(text: string): string {
  if (!OF_NUMBERS.test(text)) return text.startsWith('"') ? 'STRING' : 'OTHER'
  if (/^\d{10,19}$/.test(text) && Number(text) >= 2 ** 32) return 'UNSIGNED INTEGER'
  const isDouble = /\.(?:0|\d*[1-9])$/.test(text) && digitsOf(text) === digitsOf(`${Number(text)}`)
  return isDouble ? 'DOUBLE' : 'OTHER'
}

function stringEnd(text: string, start: number): number {
  let at = start + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at + 1
}

/** @returns the tokens, and the positions of the values in the order of `typesExpression`: the root, members, elements */
function scan(text: string): { tokens: string[]; values: number[] } {
  const tokens: string[] = []
  const [objects, arrays, open]: [number[][], number[][], number[][]] = [[], [], [[]]]
  const root = open[0]!
  for (let at = 0, end = 0; at < text.length; at = end) {
    const first = text[at]!
    WORD.lastIndex = at
    end = first === '"' ? stringEnd(text, at) : WORD.test(text) ? WORD.lastIndex : at + 1
    if (first === '}' || first === ']') open.pop()
    else if (!', :'.includes(first) && text[end] !== ':') open.at(-1)?.push(tokens.length)
    if (first === '{' || first === '[') {
      open.push([])
      ;(first === '{' ? objects : arrays).push(open.at(-1)!)
    }
    tokens.push(text.slice(at, end))
  }
  return { tokens, values: [root, ...objects, ...arrays].flat() }
}

/** @returns the type of each value, or undefined where only its text is known */
function typesOf(values: readonly string[], description: string): readonly (string | undefined)[] {
  if (description === '') return []
  const [root, paths] = description.split(' strings ')
  if (paths === undefined) {
    const types = description.split(',').map((each) => SYNONYMS[each] ?? each)
    if (types.length === values.length && types.every((type, i) => (SHAPES[type] ?? OF_NUMBERS).test(values[i]!)))
      return types
    throw new EngineError('OperationFailed', 'the source has listed other types than a JSON document has')
  }
  const strings = new Set([...paths.matchAll(/(?:^|\[|, )"\$\[(\d+)\]"/g)].map(([, index]) => Number(index) + 1))
  return values.map((text, i) =>
    !text.startsWith('"') || (i === 0 ? root === 'STRING' : strings.has(i))
      ? undefined
      : Object.keys(SHAPES).find((type) => SHAPES[type]!.test(text)),
  )
}

/** Passes a value through a column, as JSON keeps the types of columns that no expression has. */
const asColumn = (type: string, value: string): string =>
  `(SELECT CAST(v AS JSON) FROM JSON_TABLE(CAST(${value} AS JSON), '$' COLUMNS (v ${type} PATH '$' ERROR ON ERROR)) AS j)`

function opaqueValue(text: string): string {
  const [, code = '', base64 = ''] = /^"base64:type(\d+):(.*)"$/s.exec(text) ?? []
  const bytes = Buffer.from(base64.replaceAll('\\n', ''), 'base64')
  const value = `x'${bytes.toString('hex')}'`
  const blob = { 249: 'TINYBLOB', 250: 'MEDIUMBLOB', 251: 'LONGBLOB', 252: 'BLOB' }[code]
  if (blob !== undefined) return asColumn(blob, value)
  if (code === '15') return value
  if (code === '16') return asColumn(`BIT(${8 * bytes.length})`, `CAST(${value} AS UNSIGNED)`)
  if (code === '254' && bytes.length < 256) return asColumn(`BINARY(${bytes.length})`, value)
  throw new EngineError(
    'OperationFailed',
    `a JSON document has a binary value that MySQL 8.0 and later cannot create (base64:type${code}): replace it in the source`,
  )
}

function expressionOf(text: string, quoting: Quoting, type = guessType(text)): string {
  switch (type) {
    case 'STRING':
      return literalFor(quoting, JSON.parse(text))
    case 'DATE':
      return `CAST(${literal(text.slice(1, -1))} AS DATE)`
    case 'TIME':
    case 'DATETIME':
      return `CAST(${literal(text.slice(1, -1))} AS ${type}(6))`
    case 'TIMESTAMP':
      return asColumn('TIMESTAMP(6)', expressionOf(text, quoting, 'DATETIME'))
    case 'OPAQUE':
      return opaqueValue(text)
    case 'UNSIGNED INTEGER':
      return `CAST(${text} AS UNSIGNED)`
    case 'DECIMAL':
      return text.includes('.') ? text : `${text}.`
    case 'DOUBLE':
      return text.includes('e') ? text : `${text}e0`
    default:
      return PUNCTUATION[text] ?? text
  }
}

/**
 * @param text a document as MySQL prints it
 * @param description the value of `typesExpression`; empty if the types are unknown
 * @returns an expression for the document; undefined if parsing the text is exact
 */
export function exactJson(text: string, description = '', quoting = DEFAULT_QUOTING): string | undefined {
  const isFragile =
    FRAGILE_NUMBER.test(text) ||
    FRAGILE_TYPE.test(description) ||
    description.includes(' strings ') ||
    (description !== '' && LARGE_INTEGER.test(text))
  if (!isFragile) return undefined
  const { tokens, values } = scan(text)
  const types = typesOf(
    values.map((at) => tokens[at]!),
    description,
  )
  const typeAt = new Map(values.map((at, i) => [at, types[i]]))
  const sql = tokens.map((token, at) => expressionOf(token, quoting, typeAt.get(at))).join('')
  // A cast would parse a string.
  return /^[[{]/.test(text) ? sql : `JSON_EXTRACT(JSON_ARRAY(${sql}), '$[0]')`
}
