/**
 * Restores what `SHOW CREATE TABLE` loses. It prints `?` for the characters of labels and defaults that utf8mb3 lacks, such as
 * emoji, merges the codes of duplicate characters, and rounds `FLOAT` defaults to 6 digits.
 */
import { EngineError } from '../../../interface/engine-error.ts'
import { identifier, literal } from '../../sql/quoting.ts'
import { DEFAULT_QUOTING } from '../../wire/lexer.ts'
import { type Session, unlessDenied } from '../connection/session.ts'
import { type ColumnDefinition, columnsOf, isDoubtful, labelsOf } from './column-definitions.ts'
import { StatementEditor } from './statement-editor.ts'
import { type ObjectName, quotedName, shownName } from './tables.ts'
import { DUPLICATE_CHARACTERS } from './unicode-round-trip.ts'

/** A temporary table, and the only object that an import creates in its source. */
const LABELS_TABLE = 'borealis_labels'
/** The character sets that utf8mb3 covers. */
const PRINTED_EXACTLY = /^(?:ascii|binary|latin1|ucs2|utf8|utf8mb3)$/

/** The optimizer evaluates a constant condition even if the table has no rows. */
async function evaluate(session: Session, table: ObjectName, expression: string): Promise<string> {
  await session.run('SET @exact = NULL')
  await session.run(`SELECT 1 FROM ${quotedName(table)} WHERE (@exact := CONCAT(${expression})) <> '' LIMIT 1`)
  const value = await session.value('@exact')
  if (/^[\w.+-]+$/.test(value)) return value
  throw new EngineError('OperationFailed', `${expression} of table ${shownName(table)} cannot be read`)
}

/** Only a row can show a label. @param indexes from 0 @returns the labels in hex */
async function readLabels(session: Session, table: ObjectName, column: ColumnDefinition, indexes: readonly number[]) {
  const copy = quotedName({ db: table.db, name: LABELS_TABLE })
  const create = `CREATE TEMPORARY TABLE ${copy} (position INT PRIMARY KEY DEFAULT 0)
    SELECT ${identifier(column.name)} AS label FROM ${quotedName(table)} LIMIT 0`
  if ((await unlessDenied(session.query(create))) === undefined)
    throw new EngineError(
      'OperationFailed',
      `MySQL prints emoji and some other characters ambiguously, so the labels of ${shownName(table)}.${column.name} must be read through a temporary table: grant the user CREATE TEMPORARY TABLES`,
    )
  const rows = indexes.map((i) => `(${i}, ${column.type === 'SET' ? 1n << BigInt(i) : i + 1})`)
  await session.run(`INSERT INTO ${copy} VALUES ${rows.join(', ')}`)
  const labels = await session.query(`SELECT HEX(label) AS label FROM ${copy} ORDER BY position`)
  await session.run(`DROP TEMPORARY TABLE ${copy}`)
  return labels.map(({ label }) => `${label}`)
}

async function restoreLabels(session: Session, table: ObjectName, editor: StatementEditor, column: ColumnDefinition) {
  const doubtful = labelsOf(editor, column).filter(({ text }) => isDoubtful(text, column))
  if (doubtful.length === 0) return
  const characterSet = await session.value(`SELECT character_set_name FROM information_schema.columns
    WHERE table_schema = ${literal(table.db)} AND table_name = ${literal(table.name)} AND column_name = ${literal(column.name)} LIMIT 1`)
  if (PRINTED_EXACTLY.test(characterSet)) return
  const labels = await readLabels(
    session,
    table,
    column,
    doubtful.map(({ index }) => index),
  )
  for (const [i, { at }] of doubtful.entries()) editor.replace(at, at, `0x${labels[i]}`)
}

async function restoreDefault(session: Session, table: ObjectName, editor: StatementEditor, column: ColumnDefinition) {
  const at = column.defaultAt
  if (at === undefined || !editor.isText(at)) return
  const value = `DEFAULT(${identifier(column.name)})`
  if (column.type === 'FLOAT') editor.replace(at, at, `'${await evaluate(session, table, `${value} * 1e0`)}'`)
  else if (isDoubtful(editor.valueAt(at), column))
    editor.replace(at, at, `0x${await evaluate(session, table, `HEX(${value})`)}`)
}

/** @param sql the output of `SHOW CREATE TABLE`, as bytes (`latin1`) */
export async function withExactColumns(
  session: Session,
  table: ObjectName,
  sql: string,
  readsLabels: boolean,
): Promise<string> {
  if (!/\?|` float/.test(sql) && !DUPLICATE_CHARACTERS.keys().some((name) => sql.includes(name))) return sql
  const editor = new StatementEditor(sql, DEFAULT_QUOTING, session.release)
  for (const column of columnsOf(editor)) {
    if (readsLabels) await restoreLabels(session, table, editor, column)
    await restoreDefault(session, table, editor, column)
  }
  return editor.bytes.toString('latin1')
}

/** Returns further clauses for an `ALTER TABLE`, which otherwise rounds all `FLOAT` defaults of its table. */
export async function keepingDefaults(session: Session, table: ObjectName): Promise<string> {
  let clauses = ''
  const floats = await session.query(`SHOW COLUMNS FROM ${quotedName(table)} WHERE Type LIKE 'float%'`)
  for (const { Field, Default, Extra } of floats) {
    if (Default === null || Extra?.includes('GENERATED')) continue
    const name = identifier(`${Field}`)
    const exact = await evaluate(session, table, `DEFAULT(${name}) * 1e0`)
    if (Math.fround(Number(Default)) !== Number(exact)) clauses += `, ALTER ${name} SET DEFAULT '${exact}'`
  }
  return clauses
}
