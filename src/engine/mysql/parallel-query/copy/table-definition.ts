/** Reads a table's definition, and refuses tables whose changes cannot be followed. None of the queries locks the table. */
import { hash } from 'node:crypto'
import { literal } from '../../sql/quoting.ts'
import type { Query } from '../../sql/session.ts'
import {
  COLUMN_FIELDS,
  describeColumn,
  type StoredColumn,
  storedColumns,
  type TableDescription,
  type TableName,
} from '../tables.ts'
import { CopyError } from './messages.ts'
import { keyPartOf, PrimaryKey } from './primary-key.ts'

export interface TableDefinition {
  readonly description: TableDescription
  readonly key: PrimaryKey
  readonly stored: readonly StoredColumn[]
  /** Whether a foreign key changes its rows when their parents change. */
  readonly hasCascades: boolean
}

/** The server changes tables in these schemas without logging rows. */
const SYSTEM_SCHEMAS = ['mysql', 'sys', 'information_schema', 'performance_schema']

/** Returns a table's key in maps. */
export const tableId = ({ schema, name }: TableName): string => `${schema}\0${name}`

async function logsCascades(query: Query): Promise<boolean> {
  const [variable] = await query("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")
  return variable?.Value === 'OFF'
}

/** @throws CopyError `unsupported_table` */
export async function readDefinition(query: Query, { schema, name }: TableName): Promise<TableDefinition> {
  function refuse(problem: string): never {
    throw new CopyError('unsupported_table', `${name} ${problem}`)
  }
  const from = (view: string, schemaField = 'TABLE_SCHEMA'): string =>
    `FROM information_schema.${view} WHERE ${schemaField} = ${literal(schema)} AND TABLE_NAME = ${literal(name)}`

  if (SYSTEM_SCHEMAS.includes(schema.toLowerCase())) refuse('is a system table')
  const [table] = await query(`SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE ${from('TABLES')}`)
  // The log has the names in this spelling.
  if (table?.TABLE_SCHEMA !== schema || table.TABLE_NAME !== name) refuse('is not a permanent table')
  if (table.ENGINE !== 'InnoDB') refuse(table.ENGINE === null ? 'is a view' : 'is not an InnoDB table')

  const fields = await query(`SELECT ${COLUMN_FIELDS}, CHARACTER_SET_NAME ${from('COLUMNS')} ORDER BY ORDINAL_POSITION`)
  const index = await query(
    `SELECT COLUMN_NAME, SUB_PART, COLLATION ${from('STATISTICS')} AND INDEX_NAME = 'PRIMARY' ORDER BY SEQ_IN_INDEX`,
  )
  if (index.length === 0) refuse('has no primary key')
  const parts = index.map((part) => {
    if (part.SUB_PART !== null) refuse('has a column prefix in its primary key')
    const field = fields.find((each) => each.COLUMN_NAME === part.COLUMN_NAME) ?? refuse('is being altered')
    return (
      keyPartOf(field, part.COLLATION === 'D') ??
      refuse(`has an unsupported ${field.DATA_TYPE} column in its primary key`)
    )
  })

  const rules = await query(`SELECT UPDATE_RULE, DELETE_RULE ${from('REFERENTIAL_CONSTRAINTS', 'CONSTRAINT_SCHEMA')}`)
  const hasCascades = rules.flatMap(Object.values).some((rule) => rule !== 'RESTRICT' && rule !== 'NO ACTION')
  if (hasCascades && !(await logsCascades(query)))
    refuse('has a cascading foreign key, whose changes this server does not log')

  const columns = fields.map(describeColumn)
  const stored = [...columns.flatMap(storedColumns), ...parts.map((part) => part.stored)]
  const storedAs = `t_${hash('sha256', JSON.stringify([schema, name, fields, index, hasCascades])).slice(0, 32)}`
  return {
    description: { schema, name, storedAs, columns },
    key: new PrimaryKey(parts),
    stored: [...new Map(stored.map((column) => [column.name, column])).values()],
    hasCascades,
  }
}
