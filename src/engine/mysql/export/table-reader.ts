/** Reads all tables of a MySQL server. Sessions have fixed settings, which determine the format of values. */
import type { CsvRows, ExportColumn, ExportTable, ExportTables, TableReader } from '../../interface/table-reader.ts'
import { identifier } from '../sql/quoting.ts'
import { type Row, withSession } from '../sql/session.ts'
import { CsvRowWriter } from './csv-row.ts'
import { exportType } from './export-types.ts'
import { streamRows } from './row-stream.ts'

const LIST_MS_MAX = 600_000
/** The reader may wait for a backup store. */
const SETTINGS = `SET SESSION sql_mode = '', time_zone = '+00:00', max_execution_time = 0, net_write_timeout = 31536000,
  transaction_read_only = ON`

const OWN_SCHEMAS = "('mysql', 'sys', 'information_schema', 'performance_schema', 'innodb')"
const TABLES = `
  SELECT table_schema AS \`schema\`, table_name AS name, data_length AS bytes
  FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema NOT IN ${OWN_SCHEMAS}
  ORDER BY table_schema, table_name`
const COLUMNS = `
  SELECT table_schema AS \`schema\`, table_name AS \`table\`, column_name AS name, data_type AS type, column_type AS full_type,
    character_maximum_length AS chars, numeric_precision AS numeric_precision, numeric_scale AS scale,
    datetime_precision AS time_precision
  FROM information_schema.columns WHERE table_schema NOT IN ${OWN_SCHEMAS}
  ORDER BY table_schema, table_name, ordinal_position`

/** Names can contain every character except this one. */
const keyOf = (schema: string | null | undefined, table: string | null | undefined): string => `${schema}\0${table}`

function describeColumn(row: Row): ExportColumn {
  const {
    name,
    type: dataType,
    full_type: columnType,
    chars,
    numeric_precision: precision,
    scale,
    time_precision,
  } = row
  const type = { dataType: dataType ?? '', columnType: columnType ?? '' }
  return {
    name: name ?? '',
    originalType: dataType ?? '',
    charsMax: Number(chars ?? 0),
    precision: Number(precision ?? 0),
    timePrecision: Number(time_precision ?? 0),
    type: exportType({ ...type, precision: Number(precision ?? 0), scale: Number(scale ?? 0) }),
  }
}

/** MySQL shows only six digits of a `float`, but all of a `double`. */
const selectedValue = ({ name, originalType }: ExportColumn): string =>
  originalType === 'float' ? `${identifier(name)} + 0e0` : identifier(name)

export class MysqlTables implements TableReader {
  readonly #runFolder: string

  constructor(runFolder: string) {
    this.#runFolder = runFolder
  }

  async list(): Promise<ExportTables> {
    const [rows, columns] = await withSession(this.#runFolder, LIST_MS_MAX, async (query) => [
      await query(TABLES),
      Map.groupBy(await query(COLUMNS), ({ schema, table }) => keyOf(schema, table)),
    ])
    const tables = rows.map(({ schema, name, bytes }): ExportTable => {
      const own = (columns.get(keyOf(schema, name)) ?? []).map(describeColumn)
      const place = `${identifier(schema ?? '')}.${identifier(name ?? '')}`
      const query = `SELECT ${own.map(selectedValue).join(', ')} FROM ${place}`
      return {
        database: schema ?? '',
        schema: null,
        name: name ?? '',
        columns: own,
        bytes: Number(bytes ?? 0),
        queries: [query],
      }
    })
    return { tables, skipped: [] }
  }

  read({ columns }: ExportTable, query: string): AsyncIterable<CsvRows> {
    const writer = new CsvRowWriter(columns.map(({ type }) => type))
    return streamRows(this.#runFolder, [SETTINGS, query], (row) => writer.convert(row))
  }
}
