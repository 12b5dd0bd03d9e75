/** Translates MariaDB's SQL where MySQL has an equivalent. MySQL's own SQL keeps its meaning. Pure. */
import { columnsAt } from '../catalog/column-definitions.ts'
import { note } from '../catalog/findings.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'
import { insertedValues } from './dumped-table.ts'
import type { Losses } from './losses.ts'

const REPLACED = note("MariaDB's collations and types are replaced by others, which compare and sort differently")

const TYPES: ReadonlyMap<string, string> = new Map([
  ['UUID', 'char(36)'],
  ['INET4', 'varchar(15)'],
  ['INET6', 'varchar(45)'],
])

/** Returns the nearest collation for one that MySQL lacks. */
function collationFor(name: string): string | undefined {
  if (!/^\w+$/.test(name) || !/_(?:uca1400|nopad)_/.test(name)) return undefined
  if (name === 'utf8mb4_nopad_bin') return 'utf8mb4_0900_bin'
  const [, characterSet, accents, letterCase] = /^([^_]+)_uca1400_(?:\w+_)?(a[is])_(c[is])$/.exec(name) ?? []
  if (characterSet === undefined) return name.replace('_nopad', '')
  if (characterSet === 'utf8mb4') return `utf8mb4_0900_${letterCase === 'cs' ? 'as' : accents}_${letterCase}`
  return `${characterSet}_${accents === 'ai' && letterCase === 'ci' ? 'unicode_520_ci' : 'bin'}`
}

function rewriteCollations(editor: StatementEditor, losses: Losses): void {
  for (const [before, word] of editor.words.entries()) {
    if (word !== 'COLLATE' && word !== 'COLLATION_CONNECTION') continue
    const at = before + (editor.words[before + 1] === '=' ? 2 : 1)
    const name = editor.valueAt(at).toLowerCase()
    const replacement = collationFor(name)
    if (replacement === undefined) continue
    editor.replace(at, at, replacement)
    losses.add(REPLACED, `${name} by ${replacement}`)
  }
}

function rewriteColumn(editor: StatementEditor, first: number, last: number, losses: Losses): void {
  const { words, depths } = editor
  if (/^(?:KEY|INDEX|UNIQUE|CONSTRAINT|FULLTEXT|SPATIAL)$/.test(`${words[first]}`)) return
  const type = words[first + 1] ?? ''
  const replacement = TYPES.get(type)
  if (replacement !== undefined) {
    editor.replace(first + 1, first + 1, replacement)
    losses.add(REPLACED, `${type.toLowerCase()} by ${replacement}`)
  }
  // MySQL accepts function calls, and any default of a long type, only in parentheses.
  for (let at = first + 2; at <= last; at++) {
    if (words[at - 1] !== 'DEFAULT' || depths[at] !== 1 || words[at] === '(') continue
    const isCurrentTime = /^(?:DATETIME|TIMESTAMP) (?:CURRENT_TIMESTAMP|NOW|LOCALTIME)/.test(`${type} ${words[at]}`)
    if (words[at + 1] === '(' && !isCurrentTime) editor.surround(at, editor.closing(at + 1), '(', ')')
    else if (/TEXT$|BLOB$|^JSON$/.test(type) && /^['\d]/.test(`${words[at]}`)) editor.surround(at, at, '(', ')')
  }
}

export function rewriteMariadb(editor: StatementEditor, losses: Losses): void {
  rewriteCollations(editor, losses)
  const open = columnsAt(editor)
  if (open >= 0) for (const [first, last] of editor.items(open)) rewriteColumn(editor, first, last, losses)
}

/** Replaces the values of generated columns in an `INSERT`, which MariaDB dumps and MySQL refuses. */
export function omitGenerated(
  editor: StatementEditor,
  columns: readonly { name: string; isGenerated: boolean }[],
): void {
  for (const [column, first, last] of insertedValues(editor, columns))
    if (column?.isGenerated) editor.replace(first, last, 'DEFAULT')
}
