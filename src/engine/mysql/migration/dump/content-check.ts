/** Finds the values and definitions that were changed on their way through a dump. Pure. */
import { isUtf8 } from 'node:buffer'
import { MisreadText } from '../../../migration/misread-text.ts'
import type { Row } from '../../sql/session.ts'
import { columnsOf, doubtfulLabels, timeZoneUses } from '../catalog/column-definitions.ts'
import { type FindingList, note } from '../catalog/findings.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'
import { dumpError, type Statement } from './statement-splitter.ts'

/** ER_TRUNCATED_WRONG_VALUE_FOR_FIELD. Dumps turn strict mode off, so text in another encoding would be cut silently. */
const INCORRECT_VALUE = '1366'
/** Warnings that a value is NULL, out of range or truncated. */
const CHANGED_VALUE = ['1048', '1264', '1265']
const NON_ASCII = /[\x80-\xff]/
/** Character sets in which the second byte of a character can look like a backslash. */
const AMBIGUOUS_CHARACTER_SET = /^(?:big5|cp932|gb18030|gbk|sjis)$/

const CHANGED = note('MySQL has adjusted invalid values in')
export const UTF16 = note(
  'a conversion to UTF-16 may have damaged binary values in',
  'dump with --result-file or --hex-blob',
)
const FROM_SERVER = 'import from the running server'
const QUESTION_MARKS = note('MySQL dumps emoji in labels and defaults as "?", which may have happened in', FROM_SERVER)
const TIME_ZONE = note("generated columns and indexes are computed again, in the dump's time zone, for", FROM_SERVER)
const FLOATS = note('dumps have only 6 digits of the FLOAT values in', FROM_SERVER)
const DOUBLY_ENCODED = note(
  'text that looks like UTF-8 is loaded in the declared character set into',
  'if the file was converted, correct its SET NAMES',
)

/** The encoding in which a shell or an editor has saved a dump. Its text then is UTF-8 here, whatever it declares. */
export type Conversion = 'UTF-16' | 'UTF-8'

interface Options {
  readonly conversion: Conversion | undefined
  readonly findings: FindingList
  edit(sql: string): StatementEditor
}

export class ContentCheck {
  readonly #options: Options
  #characterSet = ''
  /** Whether the script has declared another character set than its file has. */
  #isRecoded = false
  /** The columns that may have lost labels, by their table. */
  readonly #doubtfulColumns = new Map<string, readonly string[]>()

  constructor(options: Options) {
    this.#options = options
  }

  /** @returns the character set that the following statements really have */
  declareCharacterSet(name: string): string {
    const isWrong = this.#options.conversion !== undefined && !/^(?:utf8|binary)/.test(name)
    this.#isRecoded ||= isWrong
    this.#characterSet = isWrong ? 'utf8mb4' : name
    return this.#characterSet
  }

  checkEncoding({ sql, line }: Statement, table: string): void {
    const { conversion, findings } = this.#options
    if (AMBIGUOUS_CHARACTER_SET.test(this.#characterSet))
      throw dumpError(line, `${this.#characterSet} is not supported: dump with --default-character-set=utf8mb4`)
    if (conversion === 'UTF-16' && NON_ASCII.test(sql)) {
      const words = sql.includes('_binary') ? this.#options.edit(sql).words : []
      if (
        this.#characterSet === 'binary' ||
        words.some((word, at) => words[at - 1] === '_BINARY' && NON_ASCII.test(word))
      )
        throw dumpError(line, `the conversion to UTF-16 has changed binary values: ${UTF16.remedy}`)
    }
    if (!/^(?:utf8|binary|$)/.test(this.#characterSet) && NON_ASCII.test(sql) && isUtf8(Buffer.from(sql, 'latin1')))
      findings.add(DOUBLY_ENCODED, table)
  }

  /** Notes what a dump cannot say about a table. */
  checkTable(editor: StatementEditor, table: string, line: number): void {
    const { conversion, findings } = this.#options
    const columns = columnsOf(editor)
    const doubtful = columns.filter(
      (each) => doubtfulLabels(editor, each).length > 0 || editor.valueAt(each.defaultAt ?? -1).includes('?'),
    )
    this.#doubtfulColumns.set(
      table,
      doubtful.map((each) => each.name),
    )
    for (const each of doubtful) findings.add(QUESTION_MARKS, `${table}.${each.name}`)
    if (timeZoneUses(editor).hasAny) findings.add(TIME_ZONE, table)
    if (columns.some(({ type, first }) => type === 'FLOAT' && editor.words[first + 2] !== '('))
      findings.add(FLOATS, table)
    if (!this.#isRecoded) return
    // mysqldump writes definitions in UTF-8 whatever the rows have, so converting the whole file garbles them.
    const misread = new MisreadText()
    misread.add(editor.bytes.toString())
    if (misread.example)
      throw dumpError(
        line,
        `the conversion to ${conversion} has garbled a definition (${misread.example}): import the original file`,
      )
  }

  checkWarnings({ sql, line }: Statement, table: string, warnings: readonly Row[]): void {
    for (const { Code, Message } of warnings) {
      if (Code === INCORRECT_VALUE)
        throw dumpError(line, `${Message}; the file may have been saved in another encoding`)
      if (!CHANGED_VALUE.includes(`${Code}`)) continue
      if (this.#doubtfulColumns.get(table)?.some((name) => Message?.includes(`'${name}'`)) && NON_ASCII.test(sql))
        throw dumpError(
          line,
          `${Message}, as MySQL dumps emoji in labels as "?": correct the CREATE TABLE, or ${FROM_SERVER}`,
        )
      this.#options.findings.add(CHANGED, table)
    }
  }
}
