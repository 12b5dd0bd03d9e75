/**
 * Writes rows into Parquet files. They reach DuckDB as CSV through a named pipe, so that neither memory nor disk has to hold them, and
 * no JavaScript runs for each value.
 */
import { isUtf8 } from 'node:buffer'
import { execFile } from 'node:child_process'
import { constants } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { promisify } from 'node:util'
import type { CsvRows, ExportColumn, ExportType } from '../engine/interface/table-reader.ts'
import { identifier, literal } from '../engine/tables/duckdb-quoting.ts'
import { messageOf, UserError } from '../system/user-error.ts'
import type { DuckDbConnection } from './duckdb.ts'

/** DuckDB's buffer for CSV has 16 times this size. */
const ROW_BYTES_MAX = 2 << 20
/** Rows must fit into the buffer twice. */
const ROW_SHARE = 2

/** The type that a column has in CSV. */
const csvType = (type: ExportType): string => (type === 'BLOB' || type === 'TIMESTAMP' ? 'VARCHAR' : type)

function selected({ name: column, type }: ExportColumn, i: number): string {
  const value = `c${i}`
  // MySQL's dates can have a month or a day 0, which Parquet's cannot.
  const converted =
    type === 'BLOB' ? `unhex(${value})` : type === 'TIMESTAMP' ? `TRY_CAST(${value} AS TIMESTAMP)` : value
  return `${converted} AS ${identifier(column)}`
}

/** @param from the path of a CSV file @param rowBytesMax the longest row */
export function copyStatement(columns: readonly ExportColumn[], from: string, to: string, rowBytesMax: number): string {
  const types = columns.map(({ type }, i) => `'c${i}': '${csvType(type)}'`).join(', ')
  const options = [
    // Nothing is guessed.
    ...['auto_detect = false', 'header = false', "delim = ','", `quote = '"'`, `escape = '"'`, "nullstr = '\\N'"],
    // As two characters. Without it, the first line end in a quoted text decides.
    "new_line = '\\n'",
    // Quoted texts are never NULL.
    'allow_quoted_nulls = false',
    // A pipe can only be read from the beginning.
    'parallel = false',
    `max_line_size = ${rowBytesMax}`,
    `buffer_size = ${Math.max(16 * ROW_BYTES_MAX, ROW_SHARE * rowBytesMax)}`,
    `columns = {${types}}`,
  ]
  const rows = `SELECT ${columns.map(selected).join(', ')} FROM read_csv(${literal(from)}, ${options.join(', ')})`
  return `COPY (${rows}) TO ${literal(to)} (FORMAT parquet, COMPRESSION gzip)`
}

const ignore = (): void => {}

/** Another attempt would fail in the same way. */
function refuse(cause: unknown): never {
  throw new UserError(`DuckDB cannot convert the rows: ${messageOf(cause).split('\n')[0]}`, { cause })
}

/** A file that is being written. */
export class ParquetFile {
  readonly rowBytesMax: number
  readonly #pipe: FileHandle
  readonly #copied: Promise<unknown>

  private constructor(pipe: FileHandle, copied: Promise<unknown>, rowBytesMax: number) {
    this.#pipe = pipe
    this.#copied = copied
    this.rowBytesMax = rowBytesMax
  }

  /** @param pipe a named pipe, which one file at a time can use @param firstRowBytes the longest of the first rows */
  static async create(
    duckDb: DuckDbConnection,
    { columns, pipe, path, firstRowBytes }: ParquetFileOptions,
  ): Promise<ParquetFile> {
    const rowBytesMax = Math.max(ROW_BYTES_MAX, firstRowBytes + 1)
    const copied = duckDb.run(copyStatement(columns, pipe, path, rowBytesMax)).catch(refuse)
    const opening = open(pipe, 'w')
    // That waits for a reader, which does not come when the statement fails.
    const reader = copied.catch(() => open(pipe, constants.O_RDONLY | constants.O_NONBLOCK))
    reader.then(async (opened) => {
      await opening
      await (opened as FileHandle | undefined)?.close?.()
    }, ignore)
    return new ParquetFile(await opening, copied, rowBytesMax)
  }

  async write({ bytes }: CsvRows): Promise<void> {
    // A database without an encoding can contain any bytes.
    const valid = isUtf8(bytes) ? bytes : Buffer.from(bytes.toString())
    try {
      await this.#pipe.appendFile(valid)
    } catch (error) {
      // DuckDB has closed the pipe, and says why.
      await this.#copied
      throw error
    }
  }

  /** Resolves when the file is complete. To be called in any case. */
  async close(): Promise<void> {
    await this.#pipe.close()
    await this.#copied
  }
}

export interface ParquetFileOptions {
  readonly columns: readonly ExportColumn[]
  readonly pipe: string
  readonly path: string
  readonly firstRowBytes: number
}

export async function createPipe(path: string): Promise<void> {
  await promisify(execFile)('mkfifo', ['-m', '600', path])
}
