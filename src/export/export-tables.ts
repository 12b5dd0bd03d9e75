/** Exports the tables of a database server, one after the other. An interrupted export continues with the next table. */
import { randomUUID } from 'node:crypto'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { type CsvRows, type ExportTable, type TableReader, tableTarget } from '../engine/interface/table-reader.ts'
import { UserError } from '../system/user-error.ts'
import type { DuckDbConnection } from './duckdb.ts'
import { exportInfo, tablesInfo } from './export-info.ts'
import type { ExportedTable, ExportRequest, ExportResult } from './export-messages.ts'
import type { ExportTarget } from './export-target.ts'
import { chooseTables, partPath, successPath, tableFolders } from './layout.ts'
import { createPipe, ParquetFile } from './parquet-file.ts'

/** The local disk and, for S3, memory hold one file at a time. It has about a tenth of its CSV. */
const FILE_CSV_BYTES = 128 << 20

export interface ExportTablesOptions {
  readonly request: ExportRequest
  readonly reader: TableReader
  readonly target: ExportTarget
  readonly duckDb: DuckDbConnection
  readonly onTable: (table: ExportedTable) => void
  readonly onProgress: (progress: number) => void
  /** @defaultValue 128 MiB */
  readonly fileCsvBytes?: number
}

class TablesExport {
  readonly #options: ExportTablesOptions
  readonly #pipe: string
  readonly #file: string

  constructor(options: ExportTablesOptions) {
    this.#options = options
    this.#pipe = join(options.request.workFolder, 'rows.csv')
    this.#file = join(options.request.workFolder, 'part.parquet')
  }

  async run(): Promise<ExportResult> {
    const { request, reader, target, onTable, onProgress } = this.#options
    const { tables, skipped } = await reader.list()
    const folders = tableFolders(tables)
    const { chosen, unknown } = chooseTables(tables, request.details.exportOnly)
    if (unknown.length > 0) throw new UserError(`there is no database, schema or table ${unknown.join(', ')}`)
    const exported = new Map(request.exported.map((each) => [each.target, each]))
    await createPipe(this.#pipe)
    const bytesOf = ({ bytes }: ExportTable): number => Math.max(bytes, 1)
    const bytesAll = chosen.reduce((sum, table) => sum + bytesOf(table), 0)
    let bytesDone = 0
    for (const table of chosen) {
      const name = tableTarget(table)
      if (!exported.has(name)) {
        const result = await this.#exportTable(table, folders.get(name) ?? '', (bytes) =>
          onProgress((bytesDone + Math.min(bytes, bytesOf(table))) / bytesAll),
        )
        exported.set(name, result)
        onTable(result)
      }
      bytesDone += bytesOf(table)
      onProgress(bytesDone / bytesAll)
    }
    const bytes = [...exported.values()].reduce((sum, each) => sum + each.bytes, 0)
    const ownSkipped = request.details.exportOnly.length === 0 ? skipped : []
    const [tablesName, tablesContent] = tablesInfo(request.id, chosen, exported, ownSkipped)
    await target.describe(tablesName, JSON.stringify(tablesContent, null, 2))
    // The last file: it shows that the export is complete.
    const [infoName, infoContent] = exportInfo(request.id, request.details, Date.now(), bytes)
    await target.describe(infoName, JSON.stringify(infoContent, null, 2))
    return { bytes, tables: chosen.length, skipped: ownSkipped }
  }

  async #exportTable(table: ExportTable, folder: string, onRead: (bytes: number) => void): Promise<ExportedTable> {
    const { target, reader } = this.#options
    const startedMs = Date.now()
    await target.clear(folder)
    let bytesRead = 0
    let bytes = 0
    try {
      for (const [batch, query] of table.queries.entries()) {
        const rows = reader.read(table, query)[Symbol.asyncIterator]()
        try {
          let next = await rows.next()
          // An empty table has a file as well, which shows its columns.
          for (let part = 0; part === 0 || next.done !== true; part++) {
            next = await this.#writeFile(table, rows, next, (count) => {
              bytesRead += count
              onRead(bytesRead)
            })
            bytes += (await stat(this.#file)).size
            await target.add(folder, partPath(batch, part, randomUUID()), this.#file)
          }
        } finally {
          await rows.return?.()
        }
      }
      await target.publish(
        folder,
        table.queries.map((_, batch) => successPath(batch)),
      )
    } catch (error) {
      throw error instanceof Error
        ? Object.assign(error, { message: `${tableTarget(table)}: ${error.message}` })
        : error
    }
    return { target: tableTarget(table), bytes, startedMs, endedMs: Date.now() }
  }

  /** @returns what follows after the rows of this file */
  async #writeFile(
    { columns }: ExportTable,
    rows: AsyncIterator<CsvRows>,
    first: IteratorResult<CsvRows>,
    onWritten: (bytes: number) => void,
  ): Promise<IteratorResult<CsvRows>> {
    const { duckDb, fileCsvBytes = FILE_CSV_BYTES } = this.#options
    const firstRowBytes = first.done === true ? 0 : first.value.longestRowBytes
    const place = { pipe: this.#pipe, path: this.#file }
    const file = await ParquetFile.create(duckDb, { ...place, columns, firstRowBytes })
    let next = first
    try {
      for (let bytes = 0; next.done !== true && bytes < fileCsvBytes; next = await rows.next()) {
        if (next.value.longestRowBytes >= file.rowBytesMax) break
        await file.write(next.value)
        bytes += next.value.bytes.length
        onWritten(next.value.bytes.length)
      }
    } catch (error) {
      await file.close().catch(() => {})
      throw error
    }
    await file.close()
    return next
  }
}

/** @throws StoreError, EngineError, UserError, and errors of the engine's connection */
export const exportTables = (options: ExportTablesOptions): Promise<ExportResult> => new TablesExport(options).run()
