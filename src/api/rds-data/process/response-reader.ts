/** Makes the response of `ExecuteStatement` from a result, within the limits of sizes. */
import type { Column, ResultReader, StatementResult } from '../../../engine/interface/user-session.ts'
import { ApiError } from '../../errors/api-error.ts'
import type { CallInput } from './call-input.ts'
import { JSON_RESULT_BYTES_MAX, RESULT_BYTES_MAX } from './limits.ts'
import { formattedJson, generatedFieldsJson, recordsJson, unsupportedResult } from './result-json.ts'

/** The memory that all results in progress share. */
export interface ResultMemory {
  freeBytes: number
}

/** Estimates of the heap that a row and a value take, as they come and converted, besides their bytes. */
const ROW_OVERHEAD_BYTES = 128
const VALUE_OVERHEAD_BYTES = 48

export const rowTooLarge = (): ApiError =>
  unsupportedResult('The result exceeds the size limit: one of its rows has more than 4 MB.')

const jsonTooLarge = (): ApiError =>
  new ApiError('BadRequestException', 400, 'The JSON-formatted result exceeds the size limit 10 MB.')

/** AWS writes most names in capitals. */
function checkTypes(columns: readonly Column[]): void {
  const name = columns.find(({ kind }) => kind === 'unsupported')?.metadata.typeName
  if (name === undefined) return
  const shown = name === 'char' ? '"CHAR"' : name.startsWith('reg') ? name : name.toUpperCase()
  throw unsupportedResult(`The result contains the unsupported data type ${shown}.`)
}

/** Such a statement must run to its end: `SELECT archive(id) FROM orders` would otherwise commit a part of its work. */
const mayCallFunction = (sql: string): boolean => sql.includes('(')

export class ResponseReader implements ResultReader<string> {
  readonly rowsMax: number | undefined
  readonly needsTables: boolean
  readonly wantsText: boolean
  readonly #input: CallInput
  readonly #memory: ResultMemory
  readonly #isFormatted: boolean
  readonly #keptRowsMax: number | undefined
  /** `truncated`: further rows are left out. `discarding`: nobody waits for the response. */
  #state: 'reading' | 'truncated' | 'discarding' = 'reading'
  #rows = 0
  #bytes = 0
  #memoryBytes = 0

  constructor(input: CallInput, memory: ResultMemory) {
    const { maxRows, valuesAsText = false } = input.borealis ?? {}
    this.#input = input
    this.#memory = memory
    this.#isFormatted = input.formatRecordsAs === 'JSON'
    this.#keptRowsMax = maxRows
    // One more shows whether rows were left out.
    this.rowsMax = maxRows === undefined || mayCallFunction(input.sql ?? '') ? undefined : maxRows + 1
    this.needsTables = input.includeResultMetadata === true && !this.#isFormatted
    this.wantsText = valuesAsText
  }

  admit(bytes: number, columns: number): boolean {
    if (this.#state !== 'reading') return false
    this.#rows++
    this.#bytes += bytes
    const isTooLarge = this.#bytes > (this.#isFormatted ? JSON_RESULT_BYTES_MAX : RESULT_BYTES_MAX)
    if (this.#keptRowsMax === undefined) {
      if (isTooLarge)
        throw this.#isFormatted ? jsonTooLarge() : unsupportedResult('The result exceeds the size limit 1 MB.')
    } else if (isTooLarge || this.#rows > this.#keptRowsMax) {
      this.#state = 'truncated'
      return false
    }
    const memoryBytes = bytes + ROW_OVERHEAD_BYTES + columns * VALUE_OVERHEAD_BYTES
    if (memoryBytes > this.#memory.freeBytes)
      throw unsupportedResult(
        'The results of all calls in progress exceed the memory of the Data API. Request fewer rows.',
      )
    this.#memory.freeBytes -= memoryBytes
    this.#memoryBytes += memoryBytes
    return true
  }

  /** Lets a statement continue whatever its result is. */
  discard(): void {
    this.#state = 'discarding'
  }

  /** Call this when the statement has ended. */
  releaseMemory(): void {
    this.#memory.freeBytes += this.#memoryBytes
    this.#memoryBytes = 0
  }

  finish({ columns, rows, updatedRows, generatedKeys }: StatementResult): string {
    if (this.#state === 'discarding') return '{}'
    const members = columns === null ? [generatedFieldsJson(generatedKeys)] : this.#rowMembers(columns, rows)
    return `{${[...members, `"numberOfRecordsUpdated":${updatedRows}`]}}`
  }

  #rowMembers(columns: readonly Column[], rows: StatementResult['rows']): string[] {
    checkTypes(columns)
    const { resultSetOptions: options = {} } = this.#input
    const members = this.#keptRowsMax === undefined ? [] : [`"truncated":${this.#state === 'truncated'}`]
    if (this.needsTables) members.push(`"columnMetadata":${JSON.stringify(columns.map(({ metadata }) => metadata))}`)
    if (!this.#isFormatted) return [...members, `"records":${recordsJson(columns, rows, options)}`]
    const formatted = formattedJson(columns, rows, options, JSON_RESULT_BYTES_MAX)
    if (formatted === undefined) throw jsonTooLarge()
    return [...members, `"formattedRecords":${JSON.stringify(formatted)}`]
  }
}
