/**
 * Aurora's statements for files in S3, and what the server runs instead of them: the same statement with a file of its own
 * (`LOAD DATA INFILE`, `INTO OUTFILE`). Pure. Statements are bytes (`latin1`).
 *
 *     LOAD {DATA | XML} FROM S3 [FILE | PREFIX | MANIFEST] 'uri' ... INTO TABLE ...
 *     SELECT ... INTO OUTFILE S3 'uri' [CHARACTER SET name] [FORMAT {CSV | TEXT} [HEADER]] [FIELDS ...] [LINES ...]
 *       [MANIFEST {ON | OFF}] [OVERWRITE {ON | OFF}] [ENCRYPTION {ON | OFF | SSE_S3 | SSE_KMS ['key']}] ...
 */

import { literalFor } from '../../sql/quoting.ts'
import { DEFAULT_QUOTING, type Quoting, type Token, tokensOf } from '../../wire/lexer.ts'
import { TokenReader } from '../../wire/token-reader.ts'

export const LOAD_SOURCES = ['file', 'prefix', 'manifest'] as const
export type LoadSource = (typeof LOAD_SOURCES)[number]

export interface LoadStatement {
  readonly kind: 'load'
  readonly source: LoadSource
  readonly uri: string
  /** The text that has to be between two files that are loaded as one. */
  readonly lineEnd: string
  /** @param path of the file with the data of all objects */
  serverStatement(path: string): string
}

export interface SaveStatement {
  readonly kind: 'save'
  readonly uri: string
  readonly hasManifest: boolean
  readonly overwrites: boolean
  /** The id of a key of KMS. */
  readonly kmsKey: string | undefined
  readonly format: 'csv' | 'text'
  readonly hasHeader: boolean
  /** The query without `INTO`, by which the columns are found out. */
  readonly query: string
  headerLine(columns: readonly string[]): string
  /** @param path of a file that does not exist @param columns only for `csv` */
  serverStatement(path: string, columns: readonly Column[]): string
}

export interface Column {
  readonly name: string
  readonly isNumber: boolean
}

/** An Aurora statement with a syntax error. */
export interface InvalidStatement {
  readonly kind: 'invalid'
  readonly problem: string
}

export type S3Statement = LoadStatement | SaveStatement | InvalidStatement

const invalid = (problem: string): InvalidStatement => ({ kind: 'invalid', problem })

/** Reads a separator of fields or lines, which can also be written as `X'0a'`, `0xa`, `B'1010'` or `0b1010`. */
function takeSeparator(reader: TokenReader): string | undefined {
  const [, base, word] = /^0([XB])([\dA-F]+)$/.exec(reader.peek()?.source ?? '') ?? []
  const prefix = base ?? reader.takeOne('X', 'B')
  if (prefix === undefined) return reader.takeLiteral()
  if (word !== undefined) reader.at++
  const digits = word ?? reader.takeLiteral() ?? ''
  const [radix, perByte] = prefix === 'X' ? [16, 2] : [2, 8]
  const padded = digits.padStart(Math.ceil(digits.length / perByte) * perByte, '0')
  return padded.replace(new RegExp(`.{${perByte}}`, 'g'), (byte) => String.fromCharCode(Number.parseInt(byte, radix)))
}

// ---------------------------------------------------------------- LOAD

/** `S3` comes soon, also after comments. */
const LOAD_BEGINNING_CHARS = 10_000
const DEFAULT_LINE_END = '\n'

/** `LINES [STARTING BY 'x'] TERMINATED BY 'y'`, not `IGNORE 1 LINES`. */
function lineEndOf(tokens: readonly Token[], from: number, quoting: Quoting): string {
  for (let i = from; i < tokens.length; i++) {
    const reader = new TokenReader(tokens, i, quoting)
    if (!reader.take('LINES')) continue
    if (reader.take('STARTING', 'BY')) takeSeparator(reader)
    if (reader.take('TERMINATED', 'BY')) return takeSeparator(reader) ?? DEFAULT_LINE_END
  }
  return DEFAULT_LINE_END
}

function parseLoad(statement: string, tokens: readonly Token[], quoting: Quoting): S3Statement | undefined {
  const reader = new TokenReader(tokens, 0, quoting)
  if (!reader.take('LOAD')) return undefined
  const format = reader.takeOne('DATA', 'XML')
  if (format === undefined) return undefined
  const priority = reader.takeOne('LOW_PRIORITY', 'CONCURRENT')
  if (!reader.take('FROM', 'S3')) return undefined
  const source = reader.takeOne('FILE', 'PREFIX', 'MANIFEST') ?? 'FILE'
  const uri = reader.takeLiteral()
  if (uri === undefined) return invalid("a URI in quotes must follow, such as 's3://bucket/file'")
  if (format === 'XML' && source === 'MANIFEST') return invalid('LOAD XML FROM S3 cannot use a manifest')
  const rest = statement.slice(reader.end)
  return {
    kind: 'load',
    source: source.toLowerCase() as LoadSource,
    uri,
    lineEnd: format === 'XML' ? DEFAULT_LINE_END : lineEndOf(tokens, reader.at, quoting),
    serverStatement: (path) => `LOAD ${format} ${priority ?? ''} INFILE ${literalFor(quoting, path)} ${rest}`,
  }
}

// ---------------------------------------------------------------- SELECT ... INTO OUTFILE

interface LineFormat {
  readonly fieldEnd: string
  readonly enclosure: string
  readonly lineStart: string
  readonly lineEnd: string
}

interface SaveOptions extends Pick<SaveStatement, 'format' | 'hasHeader' | 'hasManifest' | 'overwrites' | 'kmsKey'> {
  /** Options that the server knows. */
  readonly kept: readonly string[]
  readonly hasLineFormat: boolean
  readonly line: LineFormat
}

const ENCRYPTION_KINDS = ['ON', 'OFF', 'SSE_S3', 'SSE_KMS'] as const

/** @returns a problem for what is neither an option nor the rest of the statement */
function readSaveOptions(reader: TokenReader, source: (from: number, to: number) => string): SaveOptions | string {
  let [format, hasHeader, hasManifest, overwrites, hasLineFormat] = [
    'text' as 'csv' | 'text',
    false,
    false,
    false,
    false,
  ]
  let kmsKey: string | undefined
  const kept: string[] = []
  const line = { fieldEnd: '\t', enclosure: '', lineStart: '', lineEnd: '\n' }
  /** `ON` or `OFF` */
  const flag = (): boolean | undefined => {
    const word = reader.takeOne('ON', 'OFF')
    return word === undefined ? undefined : word === 'ON'
  }
  for (;;) {
    const from = reader.end
    if (reader.take('CHARACTER', 'SET') || reader.take('CHARSET')) {
      reader.at++
      kept.push(source(from, reader.end))
    } else if (reader.take('FORMAT')) {
      const name = reader.takeOne('CSV', 'TEXT')
      if (name === undefined) return 'the FORMAT must be CSV or TEXT'
      format = name === 'CSV' ? 'csv' : 'text'
      hasHeader = reader.take('HEADER')
    } else if (reader.takeOne('FIELDS', 'COLUMNS') !== undefined) {
      hasLineFormat = true
      for (;;) {
        if (reader.take('TERMINATED', 'BY')) line.fieldEnd = takeSeparator(reader) ?? ''
        else if (reader.take('OPTIONALLY', 'ENCLOSED', 'BY') || reader.take('ENCLOSED', 'BY'))
          line.enclosure = takeSeparator(reader) ?? ''
        else if (reader.take('ESCAPED', 'BY')) takeSeparator(reader)
        else break
      }
      kept.push(source(from, reader.end))
    } else if (reader.take('LINES')) {
      hasLineFormat = true
      for (;;) {
        if (reader.take('STARTING', 'BY')) line.lineStart = takeSeparator(reader) ?? ''
        else if (reader.take('TERMINATED', 'BY')) line.lineEnd = takeSeparator(reader) ?? ''
        else break
      }
      kept.push(source(from, reader.end))
    } else if (reader.take('MANIFEST')) {
      const value = flag()
      if (value === undefined) return 'MANIFEST must be ON or OFF'
      hasManifest = value
    } else if (reader.take('OVERWRITE')) {
      const value = flag()
      if (value === undefined) return 'OVERWRITE must be ON or OFF'
      overwrites = value
    } else if (reader.take('ENCRYPTION')) {
      const value = reader.takeOne(...ENCRYPTION_KINDS)
      if (value === undefined) return `ENCRYPTION must be ${ENCRYPTION_KINDS.join(', ')}`
      kmsKey = value === 'SSE_KMS' ? reader.takeLiteral() : undefined
    } else return { format, hasHeader, hasManifest, overwrites, kmsKey, kept, hasLineFormat, line }
  }
}

/** Formats a field as in RFC 4180; null is an empty field. The server's own format escapes line breaks and nulls in another way. */
const csvField = ({ isNumber }: Column, i: number): string =>
  isNumber ? `IFNULL(c${i}, '')` : `IFNULL(CONCAT('"', REPLACE(c${i}, '"', '""'), '"'), '')`

const csvName = (name: string): string => `"${name.replaceAll('"', '""')}"`

/**
 * Each row is one text, so that all columns have the same character set. If the statement names one, the server converts each field:
 * joined with a binary column, text would count as binary too. An ORDER BY in the query remains effective, as the server moves it to
 * the outer statement. Without a character between fields, rows would have a fixed width.
 */
function csvStatement(query: string, columns: readonly Column[], pathLiteral: string, characterSet: string): string {
  const names = columns.map((_, i) => `c${i}`).join(', ')
  const target = `INTO OUTFILE ${pathLiteral} ${characterSet} FIELDS TERMINATED BY ',' ESCAPED BY '' LINES TERMINATED BY '\n'`
  const fields = columns.map(csvField).join(', ')
  return `SELECT ${characterSet === '' ? `CONCAT_WS(',', ${fields})` : fields} ${target} FROM (${query}\n) AS q (${names})`
}

function parseSave(statement: string, tokens: readonly Token[], quoting: Quoting): S3Statement | undefined {
  const into = tokens.findIndex(
    ({ source }, i) => source === 'INTO' && new TokenReader(tokens, i).take('INTO', 'OUTFILE', 'S3'),
  )
  if (into < 0) return undefined
  const reader = new TokenReader(tokens, into + 3, quoting)
  const uri = reader.takeLiteral()
  if (uri === undefined) return invalid("a URI in quotes must follow, such as 's3://bucket/prefix'")
  const options = readSaveOptions(reader, (from, to) => statement.slice(from, to))
  if (typeof options === 'string') return invalid(options)
  const { format, line, kept } = options
  if (format === 'csv' && options.hasLineFormat) return invalid('FORMAT CSV cannot have FIELDS or LINES')
  const begin = statement.slice(0, tokens[into]!.start)
  const rest = statement.slice(reader.end).replace(/[\s;]+$/, '')
  const query = `${begin.trimEnd()} ${rest}`
  return {
    ...{ kind: 'save', uri, query, format },
    hasHeader: options.hasHeader,
    hasManifest: options.hasManifest,
    overwrites: options.overwrites,
    kmsKey: options.kmsKey,
    headerLine: (columns) =>
      format === 'csv'
        ? `${columns.map(csvName).join(',')}\n`
        : line.lineStart +
          columns.map((name) => line.enclosure + name + line.enclosure).join(line.fieldEnd) +
          line.lineEnd,
    serverStatement: (path, columns) =>
      format === 'csv'
        ? csvStatement(query, columns, literalFor(quoting, path), kept.join(' '))
        : `${begin}INTO OUTFILE ${literalFor(quoting, path)} ${kept.join(' ')} ${rest}`,
  }
}

/** Whether something follows the first statement. */
const isFollowed = (tokens: readonly Token[]): boolean => {
  const end = tokens.findIndex(({ source }) => source === ';')
  return end >= 0 && tokens.slice(end).some(({ source }) => source !== ';')
}

const QUERY_BEGINNINGS = ['SELECT', 'WITH', 'TABLE', 'VALUES', '(']

/** Most statements are recognised by their first word: reading all tokens of a long one would take too long. */
function mayBeForS3(statement: string): boolean {
  const { value: first } = tokensOf(statement).next()
  if (first?.source === 'LOAD') return /\bs3\b/i.test(statement.slice(0, LOAD_BEGINNING_CHARS))
  return QUERY_BEGINNINGS.includes(first?.source ?? '') && /\boutfile\b/i.test(statement)
}

/** @returns undefined for statements that the server runs as they are */
export function parseS3Statement(statement: string, quoting = DEFAULT_QUOTING): S3Statement | undefined {
  if (!mayBeForS3(statement)) return undefined
  const tokens = [...tokensOf(statement, quoting)]
  const found = parseLoad(statement, tokens, quoting) ?? parseSave(statement, tokens, quoting)
  if (found === undefined || found.kind === 'invalid' || !isFollowed(tokens)) return found
  return invalid('a statement for S3 cannot be sent together with others')
}
