/** Finds the columns in a `CREATE TABLE` as MySQL prints it. Pure. */
import { identifier } from '../../sql/quoting.ts'
import type { StatementEditor } from './statement-editor.ts'
import { hasDuplicateCharacter } from './unicode-round-trip.ts'

/** The numbers are positions in a `StatementEditor`. */
export interface ColumnDefinition {
  readonly name: string
  /** `VARCHAR` */
  readonly type: string
  /** The character set of a text, in lower case; empty for other types, or if the statement names none. */
  readonly characterSet: string
  readonly first: number
  readonly last: number
  /** The value after `DEFAULT`. */
  readonly defaultAt: number | undefined
  /** The keyword `GENERATED`. */
  readonly generatedAt: number | undefined
}

/** Returns the position of the parenthesis before the columns of `CREATE TABLE`; -1 for other statements. */
export function columnsAt(editor: StatementEditor): number {
  if (!/^CREATE (?:TEMPORARY )?TABLE /.test(editor.head(4))) return -1
  const at = editor.words.findIndex((word) => word === '(' || word === 'SELECT')
  return editor.words[at] === '(' ? at : -1
}

function itemsOf(editor: StatementEditor) {
  const open = columnsAt(editor)
  return open < 0 ? [] : editor.items(open)
}

const isColumnAt = ({ words }: StatementEditor, at: number): boolean =>
  !/^(?:(?:PRIMARY|UNIQUE|FULLTEXT|SPATIAL|FOREIGN|KEY|INDEX|CONSTRAINT|CHECK|LIKE|SELECT) |PERIOD FOR$)/.test(
    `${words[at]} ${words[at + 1]}`,
  )

/** Returns a column's name as expressions can have it, in upper case. They can keep backticks where the definition has none. */
export const spellingsOf = (editor: StatementEditor, { first }: ColumnDefinition): string[] =>
  [`${editor.words[first]}`, identifier(editor.bytesAt(first).toString('latin1'))].map((each) => each.toUpperCase())

/** Returns the character set that the options of a column or table name or imply. */
function characterSetIn(editor: StatementEditor, first: number, last: number): string | undefined {
  const { words, depths } = editor
  for (let at = first; at < last; at++) {
    const isKeyword = /^(?:CHARSET|COLLATE)$/.test(words[at]!) || (words[at] === 'SET' && words[at - 1] === 'CHARACTER')
    if (isKeyword && depths[at] === depths[first])
      return editor
        .valueAt(words[at + 1] === '=' ? at + 2 : at + 1)
        .toLowerCase()
        .split('_')[0]
  }
  return undefined
}

export function columnsOf(editor: StatementEditor): ColumnDefinition[] {
  const { words, depths } = editor
  const ofTable = characterSetIn(editor, editor.closing(columnsAt(editor)), words.length - 1) ?? ''
  return itemsOf(editor).flatMap(([first, last]) => {
    if (!isColumnAt(editor, first)) return []
    const find = (keyword: string, offset = 0): number | undefined => {
      const i = words.slice(first, last).findIndex((word, i) => word === keyword && depths[first + i] === 1)
      return i < 0 ? undefined : first + i + offset
    }
    const [name, type] = [editor.valueAt(first), `${words[first + 1]}`]
    const characterSet = /CHAR$|TEXT$|^ENUM$|^SET$/.test(type) ? (characterSetIn(editor, first, last) ?? ofTable) : ''
    return { name, type, characterSet, first, last, defaultAt: find('DEFAULT', 1), generatedAt: find('GENERATED') }
  })
}

/** Whether a printed label or default can stand for another. `?` replaces the characters that utf8mb3 lacks. */
export const isDoubtful = (text: string, { characterSet }: ColumnDefinition): boolean =>
  text.includes('?') || hasDuplicateCharacter(text, characterSet)

/** Returns the labels of an `ENUM` or `SET`. */
export function labelsOf(editor: StatementEditor, { type, first }: ColumnDefinition) {
  if (type !== 'ENUM' && type !== 'SET') return []
  return editor.items(first + 2).map(([at], index) => ({ at, index, text: editor.valueAt(at) }))
}

/** Whether a column is only tested for NULL, as in the unique keys of tables with soft deletes. 5.7 prints `isnull(name)`. */
const isNullTestAt = ({ words }: StatementEditor, at: number): boolean =>
  words.slice(at - 2, at + 2).join(' ') === `ISNULL ( ${words[at]} )` ||
  (words[at - 1] === '(' && /^IS (?:NOT )?NULL /.test(words.slice(at + 1, at + 5).join(' ')))

/** Finds the generated columns that depend on the session's time zone, and whether these, an index or a check do. */
export function timeZoneUses(editor: StatementEditor): {
  columns: ColumnDefinition[]
  hasAny: boolean
  dependsAt(first: number, last: number): boolean
} {
  const { words, depths } = editor
  const all = columnsOf(editor)
  const dependent = new Set([
    'FROM_UNIXTIME',
    'UNIX_TIMESTAMP',
    ...all.filter(({ type }) => type === 'TIMESTAMP').flatMap((each) => spellingsOf(editor, each)),
  ])
  const depends = (first: number, last: number, depthMin: number): boolean =>
    words
      .slice(first, last + 1)
      .some(
        (word, i) =>
          depths[first + i]! >= depthMin && dependent.has(word.toUpperCase()) && !isNullTestAt(editor, first + i),
      )
  const columns: ColumnDefinition[] = []
  // A generated column can only use earlier ones.
  for (const column of all) {
    if (column.generatedAt === undefined || !depends(column.first, column.last, 1)) continue
    for (const each of spellingsOf(editor, column)) dependent.add(each)
    columns.push(column)
  }
  // The expressions of indexes and checks have a second pair of parentheses.
  const inOthers = itemsOf(editor).some(([first, last]) => !isColumnAt(editor, first) && depends(first, last, 3))
  return { columns, hasAny: inOthers || columns.length > 0, dependsAt: (first, last) => depends(first, last, 0) }
}
