/**
 * Advances sequences past the values in their columns. A target that stops following early has rows that are newer than its last copy
 * of the sequences, and cannot rely on its source any more.
 */
import { readSql } from '../../../../../system/files/sql-file.ts'
import { identifier, qualified } from '../../../sql/quoting.ts'
import { queryRow, type Session } from '../../connection/sessions.ts'
import { listTables, readUserCode, type Table } from '../catalog/tables.ts'
import { readRows, withColumns } from './table-rows.ts'

interface SequenceColumn {
  readonly sequence: number
  readonly relation: number
  readonly column: string
  readonly increment: string
  /** The limit towards which the sequence counts. */
  readonly end: string
}

const INTEGER_PART = /^-?\d+/gm

/** Yields at least the lowest and the highest value between two bounds. */
async function* readValues(
  target: Session,
  table: Table,
  column: string,
  bounds: readonly [bigint, bigint],
  canPlan: boolean,
): AsyncIterable<bigint> {
  const name = identifier(column)
  const extremes = `(SELECT unnest(ARRAY[min(${name}), max(${name})]) FROM ONLY ${qualified(table)}
    WHERE ${name} BETWEEN least(${bounds}) AND greatest(${bounds}))`
  for await (const { bytes } of readRows(target, canPlan ? extremes : withColumns(table, [column])))
    for (const [digits] of Buffer.from(bytes).toString().matchAll(INTEGER_PART)) yield BigInt(digits)
}

async function skipValuesOf(target: Session, link: SequenceColumn, table: Table, canPlan: boolean): Promise<void> {
  const { name } = await queryRow(target, 'SELECT $1::oid::regclass::text AS name', [link.sequence])
  const { last_value, is_called } = await queryRow(target, `SELECT last_value::text, is_called FROM ${name}`)
  const increment = BigInt(link.increment)
  const last = BigInt(`${last_value}`) - (is_called ? 0n : increment)
  // A row near the end of the range was numbered by hand, and would exhaust the sequence.
  const stepsMax = (BigInt(link.end) - last) / increment / 2n
  let steps = 0n
  for await (const value of readValues(target, table, link.column, [last, last + stepsMax * increment], canPlan)) {
    const taken = (value - last) / increment
    if (taken > steps && taken <= stepsMax) steps = taken
  }
  if (steps > 0n) await target.query('SELECT setval($1::oid, $2)', [link.sequence, `${last + steps * increment}`])
}

/** Call this while neither users nor apply workers can write. */
export async function skipUsedValues(target: Session): Promise<void> {
  const tables = await listTables(target)
  const byOid = new Map(tables.map((table) => [table.oid, table]))
  // Planning would run such code as the superuser, so these tables are read in full.
  const userCode = await readUserCode(target, tables, { countsTriggers: false })
  for (const link of await target.query<SequenceColumn>(readSql(import.meta.dirname, 'sequence-columns.sql'))) {
    const table = byOid.get(link.relation)
    if (table?.columns.includes(link.column)) await skipValuesOf(target, link, table, !userCode.has(table.oid))
  }
}
