/** The errors of Aurora DSQL, with AWS's codes and wording as of `RULES_DATE` in `limits.ts`. Clients match on both. */
import { CodedError } from '../../system/coded-error.ts'
import { LIMITS } from './limits.ts'

export interface ErrorRule {
  readonly sqlState: string
  readonly message: string
}

const rule = (sqlState: string, message: string): ErrorRule => ({ sqlState, message })

export const DSQL_ERRORS = {
  conflict: rule('40001', 'change conflicts with another transaction (OC000)'),
  schemaConflict: rule('40001', 'schema has been updated by another transaction (OC001)'),
  /** The answer to `COMMIT` means that the outcome is unknown. */
  unavailable: rule('XX000', 'server unavailable'),

  transactionRows: rule('54000', 'transaction row limit exceeded'),
  transactionBytes: rule('54000', 'transaction size limit 10mb exceeded'),
  transactionAge: rule('54000', `transaction age limit of ${LIMITS.transactionAgeMs / 1000}s exceeded`),
  rowBytes: rule('54000', 'maximum row size exceeded'),
  columnBytes: rule('54000', 'maximum column size exceeded'),
  keyBytes: rule('54000', 'key size too large'),
  keyColumns: rule('54011', `more than ${LIMITS.keyColumns} column keys in an index are not supported`),
  tableColumns: rule('54011', `tables can have at most ${LIMITS.tableColumns} columns`),
  tableIndexes: rule('54000', `more than ${LIMITS.tableIndexes} indexes per table are not allowed`),
  schemas: rule('54000', `more than ${LIMITS.schemas} schemas not allowed`),
  tables: rule('54000', `creating more than ${LIMITS.tables} tables not allowed`),
  views: rule('54000', `creating more than ${LIMITS.views} views not allowed`),
  viewDefinitionBytes: rule('54000', 'view definition too large'),

  secondDdl: rule('0A000', 'multiple ddl statements not supported in a transaction'),
  ddlWithDml: rule('0A000', 'ddl and dml are not supported in the same transaction'),
  synchronousIndex: rule('0A000', 'unsupported mode. please use CREATE INDEX ASYNC.'),

  sessions: rule('53300', 'unable to accept connection, too many open connections'),
  sessionRate: rule('53400', 'unable to accept connection, rate exceeded'),
  accessDenied: rule('08006', 'unable to accept connection, access denied'),
  roleDenied: rule('28000', 'unable to accept connection, access denied'),
  messageBytes: rule('08P01', 'invalid message length'),
} as const satisfies Record<string, ErrorRule>

export type SqlStateErrorName = keyof typeof DSQL_ERRORS

export interface ErrorDetails {
  readonly detail?: string
  readonly hint?: string
  /** The character of the statement at which the error is, from 1. */
  readonly position?: number
  readonly cause?: unknown
}

/** An error for a client of the endpoint. `code` is its SQLSTATE. */
export class SqlStateError extends CodedError<string> {
  readonly details: ErrorDetails

  constructor(error: SqlStateErrorName | ErrorRule, details: ErrorDetails = {}) {
    const { sqlState, message } = typeof error === 'string' ? DSQL_ERRORS[error] : error
    super(sqlState, message, 'cause' in details ? { cause: details.cause } : undefined)
    this.details = details
  }
}

/** Makes an error that `DSQL_ERRORS` does not have. */
export const sqlError = (sqlState: string, message: string, details?: ErrorDetails): SqlStateError =>
  new SqlStateError(rule(sqlState, message), details)

/** Refuses something that PostgreSQL has and DSQL lacks. */
export const notSupported = (message: string, details?: ErrorDetails): SqlStateError =>
  sqlError('0A000', message, details)
