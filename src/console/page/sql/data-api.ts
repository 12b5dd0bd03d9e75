/** The calls of the Data API. All values are text, as the engine prints them. */
import { send } from '../api/session.ts'
import { hasCode } from '../api/transport.ts'
import type { Rows } from './result-files.ts'

export interface SqlTarget {
  readonly resourceArn: string
  readonly secretArn: string
  readonly database: string | undefined
}

export type SqlResult = Rows | { readonly message: string }

export interface ExecuteOptions {
  readonly maxRows: number
  /** undefined: now. */
  readonly atMs?: number | undefined
  /** The values of the placeholders `:name`. */
  readonly values?: Readonly<Record<string, string>>
  readonly transactionId?: string | undefined
  readonly statementId?: string
}

interface ExecuteOutput {
  readonly records?: readonly (readonly { readonly stringValue?: string }[])[]
  readonly columnMetadata?: readonly { readonly label?: string; readonly typeName?: string }[]
  readonly numberOfRecordsUpdated?: number
  readonly truncated?: boolean
}

export const RETRY_MS = 500
const RESUME_MS_MAX = 120_000

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

export async function callDataApi<Output>(path: string, input: object): Promise<Output> {
  const headers = { 'content-type': 'application/json' }
  return JSON.parse(await send({ service: 'rds-data', path, headers, body: JSON.stringify(input) }))
}

/** Retries while a paused cluster resumes. Such a call has run nothing. */
export async function whenResumed<Output>(attempt: () => Promise<Output>): Promise<Output> {
  for (const lateMs = performance.now() + RESUME_MS_MAX; ; await pause(RETRY_MS)) {
    try {
      return await attempt()
    } catch (error) {
      if (!hasCode(error, /^DatabaseResuming/) || performance.now() > lateMs) throw error
    }
  }
}

function messageFor(sql: string, count: number): string {
  const isDml = /^(?:insert|update|delete|merge|replace|with)\b/i.test(sql)
  // MySQL also reports counts for databases, and for `SELECT ... INTO @variable`.
  const hasRows = count > 0 && !/^(?:create|alter|drop)\s+(?:database|schema)\b|\binto\s+@/i.test(sql)
  return isDml || hasRows ? `${count} ${count === 1 ? 'row' : 'rows'} changed.` : 'Done.'
}

function resultOf(sql: string, output: ExecuteOutput): SqlResult {
  const { records, columnMetadata = [], numberOfRecordsUpdated = 0, truncated } = output
  if (records === undefined) return { message: messageFor(sql, numberOfRecordsUpdated) }
  return {
    columns: columnMetadata.map(({ label = '', typeName = '' }) => ({ name: label, type: typeName })),
    rows: records.map((row) => row.map(({ stringValue }) => stringValue ?? null)),
    isTruncated: truncated === true,
  }
}

export async function execute(target: SqlTarget, sql: string, options: ExecuteOptions): Promise<SqlResult> {
  const { maxRows, atMs, values, transactionId, statementId } = options
  const borealis = { statementId, maxRows, valuesAsText: true, asOf: atMs === undefined ? undefined : atMs / 1000 }
  const parameters = values && Object.entries(values).map(([name, stringValue]) => ({ name, value: { stringValue } }))
  const input = { ...target, sql, parameters, transactionId, includeResultMetadata: true, borealis }
  return resultOf(sql, await callDataApi('/Execute', input))
}
