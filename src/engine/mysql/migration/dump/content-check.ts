/** Finds the values and definitions that were changed on their way through a dump. Pure. */
import { isUtf8 } from 'node:buffer'
import type { Dump } from '../../../interface/migration.ts'
import { MisreadText } from '../../../migration/misread-text.ts'
import type { Row } from '../../sql/session.ts'
import { type ColumnDefinition, labelsOf } from '../catalog/column-definitions.ts'
import { type FindingList, note } from '../catalog/findings.ts'
import { BUILT_IN_SRID_MAX } from '../catalog/spatial-systems.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'
import { hasDuplicateCharacter } from '../catalog/unicode-round-trip.ts'
import { releaseNumber } from '../connection/session.ts'
import { digitsOf, exactJson } from '../load/exact-json.ts'
import type { DumpHeader } from './dump-header.ts'
import { type DumpedTable, describeTable, insertedValues } from './dumped-table.ts'
import { FROM_SERVER, type Losses } from './losses.ts'
import { dumpError, type Statement } from './statement-splitter.ts'
import { ValueCheck, WITH_EMOJI } from './value-check.ts'

/** ER_TRUNCATED_WRONG_VALUE_FOR_FIELD. Dumps turn strict mode off, so text in another encoding would be cut silently. */
const INCORRECT_VALUE = '1366'
/** Warnings that a value is NULL, out of range or truncated. */
const CHANGED_VALUE = ['1048', '1264', '1265']
/** ER_DUP_ENTRY, which is a warning for `INSERT IGNORE`. */
const DUPLICATE = '1062'
/** ER_DUPLICATED_VALUE_IN_TYPE */
const DUPLICATE_LABEL = '1291'
/** Engines that keep their rows in other tables or servers. */
const PROXY_ENGINE = /^(?:MRG_MyISAM|MERGE|FEDERATED|CONNECT|SPIDER|SPHINX|OQGRAPH)$/i
const NON_ASCII = /[\x80-\xff]/
/** Character sets in which the second byte of a character can look like a backslash. */
const AMBIGUOUS_CHARACTER_SET = /^(?:big5|cp932|gb18030|gbk|sjis)$/
/** A date, a time or a binary value in JSON, or a string that looks the same. */
const TYPED_JSON = /"(?:\d{4}-\d\d-\d\d"|[\d :-]{8,19}\.\d{6}"|base64:type)/
const FLOAT_DIGITS = 6
/** The first release that prints a default in hex if utf8mb3 lacks one of its characters (MySQL bug 104840). */
const HEX_DEFAULTS_SINCE = 80033

const CHANGED = note('MySQL changes invalid values in', 'correct them')
const DUPLICATES = note('rows with duplicate keys are left out of', FROM_SERVER)
const UTF16 = note('a conversion to UTF-16 may have damaged binary values in', 'dump with --result-file or --hex-blob')
const QUESTION_MARKS = note('MySQL dumps emoji in labels and defaults as "?", which may have happened in', FROM_SERVER)
const MERGED_CODES = note('dumps do not tell which of its codes a character had in the definition of', FROM_SERVER)
const EQUAL_LABELS = note('rows get the first of several labels that are equal in their collation in', FROM_SERVER)
const PROXIES = note('dumps lack the rows of tables with these engines', 'replace them with views or InnoDB tables')
/** Most dumps could have these two losses, and few do. The cluster gets exactly the file's values, so they are only notes. */
const FLOATS = note('dumps have only 6 digits of the FLOAT values in', FROM_SERVER)
const JSON_TYPES = note('dumps do not tell dates, times and binary values from strings in the JSON of', FROM_SERVER)
const DOUBLY_ENCODED = note(
  'text that looks like UTF-8 is loaded in the declared character set into',
  'if the file was converted, correct its SET NAMES',
)

const isRounded = ({ words }: StatementEditor, { type, first }: ColumnDefinition): boolean =>
  type === 'FLOAT' && words[first + 2] !== '('

const mayHaveLostEmoji = (text: string, { characterSet }: ColumnDefinition): boolean =>
  text.includes('?') && (characterSet === '' || WITH_EMOJI.test(characterSet))

const labelText = (editor: StatementEditor, column: ColumnDefinition): string =>
  labelsOf(editor, column)
    .map(({ text }) => text)
    .join('')

/** Keeps the emoji in the expression of a generated column, which dumps before 8.0 declare as utf8mb3. */
function markEmoji(editor: StatementEditor, { generatedAt, last }: ColumnDefinition): void {
  const { words, depths } = editor
  for (let at = generatedAt ?? last; at < last; at++)
    if (depths[at]! > 1 && /^'.*[\xf0-\xf4][\x80-\xbf]{3}/s.test(words[at]!) && !words[at - 1]!.startsWith('_'))
      editor.surround(at, at, '_utf8mb4', '')
}

/** Tells for each `ENUM` column which rows of an `INSERT` have an empty string, as dumps write the error value. */
function findEmptyValues(insert: StatementEditor, { columns }: DumpedTable): Map<unknown, boolean[]> {
  const rows = new Map<unknown, boolean[]>(columns.filter(({ type }) => type === 'ENUM').map((each) => [each, []]))
  for (const [column, , last] of insertedValues(insert, columns)) rows.get(column)?.push(insert.valueAt(last) === '')
  return rows
}

interface Options {
  readonly header: DumpHeader
  readonly dump: Dump
  readonly losses: Losses
  readonly findings: FindingList
  edit(sql: string): StatementEditor
}

export class ContentCheck {
  /** The tables that the script has created, by `db.name`. */
  readonly tables = new Map<string, DumpedTable>()
  readonly values: ValueCheck
  readonly #options: Options
  #characterSet = ''
  /** Whether the script has declared another character set than its file has. */
  #isRecoded = false
  /** The character set in which the rows were dumped. */
  #declaredSet = ''

  constructor(options: Options) {
    this.#options = options
    this.values = new ValueCheck(options)
  }

  /** @returns the character set that the following statements really have */
  declareCharacterSet(name: string): string {
    const isWrong = this.#options.header.conversion !== undefined && !/^(?:utf8|binary)/.test(name)
    if (isWrong || !this.#isRecoded) this.#declaredSet = name
    this.#isRecoded ||= isWrong
    this.#characterSet = isWrong ? 'utf8mb4' : name
    return this.#characterSet
  }

  #checkEncoding({ sql, line }: Statement, name: string): void {
    const { header, losses } = this.#options
    if (AMBIGUOUS_CHARACTER_SET.test(this.#characterSet))
      throw dumpError(line, `${this.#characterSet} is not supported: dump with --default-character-set=utf8mb4`)
    if (header.conversion === 'UTF-16' && NON_ASCII.test(sql)) {
      const editor = this.#options.edit(sql)
      const { words } = editor
      if (
        this.#characterSet === 'binary' ||
        words.some((word, at) => words[at - 1] === '_BINARY' && NON_ASCII.test(word))
      )
        throw dumpError(line, `the conversion to UTF-16 has changed binary values: ${UTF16.remedy}`)
      // MariaDB does not mark them.
      for (const [column, first] of insertedValues(editor, this.tables.get(name)?.columns ?? []))
        if (/BLOB|BINARY|^BIT$|GEOM|POINT|LINE|POLYGON/.test(`${column?.type}`) && NON_ASCII.test(`${words[first]}`))
          losses.add(UTF16, name)
    }
    if (!/^(?:utf8|binary|$)/.test(this.#characterSet) && NON_ASCII.test(sql) && isUtf8(Buffer.from(sql, 'latin1')))
      losses.add(DOUBLY_ENCODED, name)
  }

  #requireSettings({ columns, settings }: DumpedTable, name: string, line: number): void {
    const { header, dump } = this.#options
    const hasLocalTimes = !header.hasTimeZone && columns.some(({ type }) => type === 'TIMESTAMP')
    const missing = [...new Set([...settings, ...(hasLocalTimes ? ['time_zone'] : [])])].filter(
      (each) => dump.settings?.[each] === undefined,
    )
    if (missing.length === 0) return
    const options = missing.map((each) => `--source-setting ${each}=VALUE`).join(' ')
    throw dumpError(
      line,
      `values of ${name} depend on settings that the dump does not record: state those with which the rows were written (${options}), or ${FROM_SERVER}`,
    )
  }

  /** Marks the strings of an expression as text, as JSON refuses binary strings or stores them as opaque values. */
  #inUtf8(expression: string): string {
    const editor = this.#options.edit(expression)
    for (const at of editor.words.keys()) if (editor.isText(at)) editor.surround(at, at, '_utf8mb4', '')
    return editor.bytes.toString('latin1')
  }

  /** Keeps the digits of numbers in JSON. */
  #withExactJson(sql: string, { columns }: DumpedTable, name: string): string {
    const editor = this.#options.edit(sql)
    for (const [column, first, last] of insertedValues(editor, columns)) {
      const isLiteral = editor.isText(last) && last === first + Number(editor.words[first] === '_BINARY')
      if (column?.type !== 'JSON' || !isLiteral) continue
      const document = editor.bytesAt(last).toString('latin1')
      if (TYPED_JSON.test(document)) this.#options.findings.add(JSON_TYPES, name)
      const exact = exactJson(document, '', editor.quoting)
      if (this.#characterSet === 'binary' || first < last)
        editor.replace(first, last, this.#inUtf8(exact ?? `${editor.words[last]}`))
      else if (exact !== undefined) editor.replace(first, last, exact)
    }
    return editor.bytes.toString('latin1')
  }

  /** Checks an `INSERT`. @returns the statement to run */
  checkRows(statement: Statement, name: string): string {
    const { header, findings } = this.#options
    const { sql, line } = statement
    this.#checkEncoding(statement, name)
    const table = this.tables.get(name)
    // A script that was written by hand has no server to differ from.
    if (table === undefined || !header.isGenerated) return sql
    this.#requireSettings(table, name, line)
    if (table.columns.some((each) => isRounded(table.editor, each))) findings.add(FLOATS, name)
    const isUnicode = /^(?:utf8|$)/.test(this.#characterSet)
    this.values.checkRows({
      sql,
      line,
      table,
      name,
      dumpedSet: header.presumedCharacterSet ?? this.#declaredSet,
      isUnicode,
    })
    return table.columns.some(({ type }) => type === 'JSON') ? this.#withExactJson(sql, table, name) : sql
  }

  #checkColumn(table: DumpedTable, column: ColumnDefinition, name: string, line: number): void {
    const { header, losses, findings } = this.#options
    const { editor } = table
    const labels = labelText(editor, column)
    const byDefault = editor.valueAt(column.defaultAt ?? -1)
    const hasExactDefaults = !header.isMariadb && releaseNumber(header.version ?? '') >= HEX_DEFAULTS_SINCE
    if (mayHaveLostEmoji(hasExactDefaults ? labels : labels + byDefault, column))
      losses.add(QUESTION_MARKS, `${name}.${column.name}`)
    if (hasDuplicateCharacter(labels + byDefault, column.characterSet))
      losses.add(MERGED_CODES, `${name}.${column.name}`)
    if (isRounded(editor, column) && digitsOf(byDefault).length >= FLOAT_DIGITS) findings.add(FLOATS, name)
    if (column.type === 'TIMESTAMP' && /^[12]/.test(byDefault) && !header.hasTimeZone)
      this.#requireSettings(table, name, line)
    markEmoji(editor, column)
  }

  /** Checks a `CREATE TABLE`. */
  checkTable(editor: StatementEditor, name: string, line: number): void {
    const { header, losses } = this.#options
    const table = describeTable(editor)
    this.tables.set(name, table)
    for (const [at, word] of editor.words.entries()) {
      const srid = word === 'SRID' ? Number(editor.words[at + 1]) : 0
      if (srid > BUILT_IN_SRID_MAX)
        throw dumpError(line, `clusters lack the spatial reference system ${srid} of ${name}: transform its geometries`)
      const engine = word === 'ENGINE' && editor.depths[at] === 0 ? editor.valueAt(at + 2) : ''
      if (PROXY_ENGINE.test(engine)) losses.add(PROXIES, `${name} (${engine})`)
    }
    if (header.isGenerated) for (const column of table.columns) this.#checkColumn(table, column, name, line)
    if (!this.#isRecoded) return
    // mysqldump writes definitions in UTF-8 whatever the rows have, so converting the whole file garbles them.
    const misread = new MisreadText()
    misread.add(editor.bytes.toString())
    if (misread.example)
      throw dumpError(
        line,
        `the conversion to ${header.conversion} has garbled a definition (${misread.example}): import the original file`,
      )
  }

  /** Checks the warnings of a `CREATE TABLE`. An empty label only counts once a row has it. */
  checkTableWarnings(name: string, warnings: readonly Row[]): void {
    const { losses } = this.#options
    if (warnings.some(({ Code, Message }) => Code === DUPLICATE_LABEL && !Message?.includes(" '' ")))
      losses.add(EQUAL_LABELS, name)
  }

  checkWarnings({ sql, line }: Statement, name: string, warnings: readonly Row[]): void {
    const { header, losses } = this.#options
    const table = this.tables.get(name)
    let emptyValues: ReadonlyMap<unknown, readonly boolean[]> | undefined
    for (const { Code, Message } of warnings) {
      if (Code === INCORRECT_VALUE)
        throw dumpError(line, `${Message}; the file may have been saved in another encoding`)
      if (Code === DUPLICATE && header.isGenerated) losses.add(DUPLICATES, name)
      if (!CHANGED_VALUE.includes(`${Code}`)) continue
      const column = table?.columns.find((each) => Message?.includes(`'${each.name}'`))
      if (table && column && mayHaveLostEmoji(labelText(table.editor, column), column) && NON_ASCII.test(sql))
        throw dumpError(
          line,
          `${Message}, as MySQL dumps emoji in labels as "?": correct the CREATE TABLE, or ${FROM_SERVER}`,
        )
      if (table && column?.type === 'ENUM') emptyValues ??= findEmptyValues(this.#options.edit(sql), table)
      const isErrorValue = emptyValues?.get(column)?.[Number(/\d+$/.exec(`${Message}`)?.[0]) - 1]
      // The source has stored the error value of an ENUM, or has adjusted a computed value in the same way.
      const isAsInSource = header.isGenerated && (isErrorValue || column?.generatedAt !== undefined)
      if (!isAsInSource) losses.add(CHANGED, column ? `${name}.${column.name}` : name)
    }
  }
}
