/** Describes what the rows of a table in a dump depend on, and what the dump may have lost of them. Pure. */
import {
  type ColumnDefinition,
  columnsAt,
  columnsOf,
  spellingsOf,
  timeZoneUses,
} from '../catalog/column-definitions.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'

/** The settings that functions and operators read. */
const SETTING_OF: ReadonlyMap<string, string> = new Map([
  ['/', 'div_precision_increment'],
  ['AES_DECRYPT', 'block_encryption_mode'],
  ['AES_ENCRYPT', 'block_encryption_mode'],
  ['DATE_FORMAT', 'lc_time_names'],
  ['DAYNAME', 'lc_time_names'],
  ['MONTHNAME', 'lc_time_names'],
  ['WEEK', 'default_week_format'],
])
export const EXPRESSION_SETTINGS: ReadonlySet<string> = new Set(SETTING_OF.values())

const WITH_TIME = /^(?:DATETIME|TIME|TIMESTAMP)$/

export interface DumpedTable {
  /** Has the `CREATE TABLE`. */
  readonly editor: StatementEditor
  readonly columns: readonly ColumnDefinition[]
  /** The settings that its generated columns and indexes depend on. */
  readonly settings: readonly string[]
}

/** Whether the arguments of `DATE_FORMAT` ask for no name of a day or month. */
function hasNumericFormat(editor: StatementEditor, open: number): boolean {
  const [first = 0, last = 0] = editor.items(open)[1] ?? []
  // The literal can have an introducer.
  return last - first <= 1 && editor.isText(last) && !/%[abMW]/.test(editor.valueAt(last))
}

function* settingsOf(editor: StatementEditor, columns: readonly ColumnDefinition[]): Generator<string> {
  const { words } = editor
  if (timeZoneUses(editor).hasAny) yield 'time_zone'
  const generated = columns.filter(({ generatedAt }) => generatedAt !== undefined)
  const indexes = editor.items(columnsAt(editor)).filter(([first]) => /^(?:KEY|UNIQUE)$/.test(`${words[first]}`))
  const withFractions = columns
    .filter(({ type, first }) => WITH_TIME.test(type) && words[first + 2] === '(')
    .flatMap((each) => spellingsOf(editor, each))
  for (const [first, last] of [...generated.map((each) => [each.first + 1, each.last] as const), ...indexes]) {
    const used = words.slice(first, last + 1)
    for (const [i, word] of used.entries()) {
      const hasMode = word === 'WEEK' && (used[i + 1] !== '(' || editor.items(first + i + 1).length > 1)
      const isNumeric = word === 'DATE_FORMAT' && hasNumericFormat(editor, first + i + 1)
      if (SETTING_OF.has(word) && !hasMode && !isNumeric) yield SETTING_OF.get(word)!
    }
    // TIME_TRUNCATE_FRACTIONAL decides how a time loses digits.
    if (used.some((word) => WITH_TIME.test(word)) && used.some((word) => withFractions.includes(word.toUpperCase())))
      yield 'sql_mode'
  }
}

export function describeTable(editor: StatementEditor): DumpedTable {
  const columns = columnsOf(editor)
  return { editor, columns, settings: [...new Set(settingsOf(editor, columns))] }
}

/** Yields the positions of the values in an `INSERT`, each with its column. */
export function* insertedValues<Column extends { readonly name: string }>(
  editor: StatementEditor,
  columns: readonly Column[],
): Generator<readonly [column: Column | undefined, first: number, last: number]> {
  const { words } = editor
  const valuesAt = words.indexOf('VALUES')
  const open = words.indexOf('(')
  const named = ([at]: readonly [number, number]) => columns.find(({ name }) => name === editor.valueAt(at))
  const listed = open < valuesAt ? editor.items(open).map(named) : columns
  for (let row = valuesAt + 1; words[row] === '('; row = editor.closing(row) + 2)
    for (const [i, [first, last]] of editor.items(row).entries()) yield [listed[i], first, last]
}
