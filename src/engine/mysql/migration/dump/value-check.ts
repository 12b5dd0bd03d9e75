/** Finds the values in a dump's rows that stand for several stored values, or that a cluster cannot interpret. Pure. */
import { isAscii, isUtf8 } from 'node:buffer'
import { type ColumnDefinition, labelsOf } from '../catalog/column-definitions.ts'
import { type FindingList, note } from '../catalog/findings.ts'
import { BUILT_IN_SRID_MAX, isSpatialType, SPATIAL_SYSTEMS } from '../catalog/spatial-systems.ts'
import type { StatementEditor } from '../catalog/statement-editor.ts'
import { DUPLICATE_CHARACTERS, hasUnassignedCodes } from '../catalog/unicode-round-trip.ts'
import { type DumpedTable, insertedValues } from './dumped-table.ts'
import { FROM_SERVER, type Losses } from './losses.ts'
import { dumpError, type Statement } from './statement-splitter.ts'

export const WITH_EMOJI = /^(?:utf8mb4|utf16|utf16le|utf32|gb18030)$/
/** utf8mb3 accepts surrogates, which UTF-8 forbids. */
const SURROGATE = /\xed[\xa0-\xbf][\x80-\xbf]/g
/** A geometry begins with its SRID. */
const SRID_BYTES = 4

const UNCONVERTED = 'dump with --default-character-set=binary'
const LOST_CHARACTERS = note(
  'a "?" may stand for a character that the character set of the dump lacks in',
  'dump with --default-character-set=utf8mb4 --set-charset',
)
const DUPLICATES = note('the dump does not tell which of its codes a character had in', UNCONVERTED)
/** Most texts have question marks, and few have such codes, so this is only a note. */
const UNASSIGNED = note('a "?" may stand for a code without a Unicode character in', UNCONVERTED)
const EMPTY_LABEL = note(
  "dumps do not tell the label '' from an ENUM's error value or an absent SET member in",
  FROM_SERVER,
)

/** Whether a dump in the character set `ofDump` has all the characters of a column in `ofColumn`. */
function covers(ofDump: string, ofColumn: string): boolean {
  if (['', 'binary', 'utf8mb4', ofColumn].includes(ofDump) || ofColumn === 'ascii') return true
  return ofDump.startsWith('utf8') && !WITH_EMOJI.test(ofColumn)
}

const isText = (bytes: string): boolean => isUtf8(Buffer.from(bytes.replace(SURROGATE, ''), 'latin1'))

/** Returns the bytes of the string or hexadecimal literal that ends at a position. */
function literalAt(editor: StatementEditor, at: number): Buffer | undefined {
  const word = `${editor.words[at]}`
  if (word.startsWith('0x')) return Buffer.from(word.slice(2), 'hex')
  if (!editor.isText(at)) return undefined
  return editor.words[at - 1] === 'X' ? Buffer.from(editor.valueAt(at), 'hex') : editor.bytesAt(at)
}

/** @param isPlain whether the literal is a string in the character set of the file */
type Rule = (value: Buffer, isPlain: boolean) => void

interface Rows extends Statement {
  readonly table: DumpedTable
  /** The table as `db.name`. */
  readonly name: string
  /** The character set in which the server has sent them; empty if the dump names none. */
  readonly dumpedSet: string
  /** Whether the file must have them in UTF-8. */
  readonly isUnicode: boolean
}

interface Options {
  readonly losses: Losses
  readonly findings: FindingList
  edit(sql: string): StatementEditor
}

export class ValueCheck {
  readonly #options: Options
  /** The SRIDs that may be MySQL's own, each with a column that has it. */
  readonly #srids = new Map<number, string>()

  constructor(options: Options) {
    this.#options = options
  }

  *#rulesFor(column: ColumnDefinition, rows: Rows, hasOtherBytes: boolean): Generator<Rule> {
    const { losses, findings } = this.#options
    const { sql, line, table, dumpedSet, isUnicode } = rows
    const { type } = column
    const characterSet = type === 'JSON' ? 'utf8mb4' : column.characterSet
    const name = `${rows.name}.${column.name}`
    if (isSpatialType(type)) yield (value) => value.length >= SRID_BYTES && this.#addSrid(value.readUInt32LE(), name)
    if (labelsOf(table.editor, column).some(({ text }) => text === ''))
      yield (value) => (type === 'SET' || value.length === 0) && losses.add(EMPTY_LABEL, name)
    if (characterSet === '' || characterSet === 'binary') return
    if (hasOtherBytes)
      yield (value, isPlain) => {
        if (isPlain && !isText(value.toString('latin1')))
          throw dumpError(line, `a value of ${name} is not UTF-8; the file may have been saved in another encoding`)
      }
    if (dumpedSet === 'binary' || dumpedSet === characterSet) return
    const duplicates = DUPLICATE_CHARACTERS.get(characterSet)
    if (duplicates)
      yield (value, isPlain) => {
        const isUndecoded = !isUnicode && !isAscii(value)
        if (isPlain && (isUndecoded || duplicates.test(value.toString()))) losses.add(DUPLICATES, name)
      }
    if (!covers(dumpedSet, characterSet) && sql.includes('?'))
      yield (value) => value.includes('?') && losses.add(LOST_CHARACTERS, name)
    // MySQL 5.7 stores any byte in an ascii column.
    else if ((hasUnassignedCodes(characterSet) || characterSet === 'ascii') && sql.includes('?'))
      yield (value) => value.includes('?') && findings.add(UNASSIGNED, name)
  }

  #addSrid(srid: number, name: string): void {
    if (srid > BUILT_IN_SRID_MAX) this.#options.losses.add(SPATIAL_SYSTEMS, `${name} (SRID ${srid})`)
    else this.#srids.set(srid, name)
  }

  checkRows(rows: Rows): void {
    const { columns } = rows.table
    const hasOtherBytes = rows.isUnicode && !isText(rows.sql)
    const ruled = columns.map((each) => ({ name: each.name, rules: [...this.#rulesFor(each, rows, hasOtherBytes)] }))
    // Most statements need no parsing.
    if (ruled.every(({ rules }) => rules.length === 0)) return
    const editor = this.#options.edit(rows.sql)
    for (const [column, first, last] of insertedValues(editor, ruled)) {
      const value = column?.rules.length ? literalAt(editor, last) : undefined
      if (column && value) for (const rule of column.rules) rule(value, first === last && editor.isText(last))
    }
  }

  /** @param known the SRIDs of the target */
  checkSpatialSystems(known: ReadonlySet<number>): void {
    for (const [srid, name] of this.#srids)
      if (!known.has(srid)) this.#options.losses.add(SPATIAL_SYSTEMS, `${name} (SRID ${srid})`)
  }
}
