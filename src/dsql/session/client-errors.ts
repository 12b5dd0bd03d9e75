/** Turns the errors of the commit path, the catalog and PostgreSQL into those that clients of DSQL expect. */
import { BackendError, type ErrorFields, ProtocolError } from '../../engine/postgres/wire/errors.ts'
import { DsqlError, type DsqlErrorCode } from '../interface/dsql-error.ts'
import { notSupported, SqlStateError, type SqlStateErrorName, sqlError } from '../rules/errors.ts'
import type { Statement } from '../rules/statement.ts'

const COMMIT_ERRORS: Readonly<Record<Exclude<DsqlErrorCode, 'Unsupported'>, SqlStateErrorName>> = {
  Conflict: 'conflict',
  SchemaChanged: 'schemaConflict',
  TooManyRows: 'transactionRows',
  TooManyBytes: 'transactionBytes',
  Unavailable: 'unavailable',
  OutcomeUnknown: 'unavailable',
  ClusterFailed: 'unavailable',
  Trimmed: 'unavailable',
  Broken: 'unavailable',
}

const LOCK_NOT_AVAILABLE = '55P03'
/** The errors of a transaction that has met another one on the same processor: a lock wait, a changed row, a deadlock. */
const LOCAL_CONFLICTS = [LOCK_NOT_AVAILABLE, '40001', '40P01']

/** A line of an error's context about the catalog's own functions, which mean nothing to a client. */
const CATALOG_FRAME = /^(?:PL\/pgSQL function |SQL statement "SELECT )pg_dsql\./

/** An error that ends the session. */
export class FatalError extends SqlStateError {}

/** Whether an error has words for a client. All others are faults of the endpoint, and belong in the log. */
export const isForClient = (error: unknown): boolean =>
  [SqlStateError, ProtocolError, BackendError, DsqlError].some((type) => error instanceof type)

function wordedError(error: unknown, isDdl: boolean): SqlStateError | BackendError {
  if (error instanceof SqlStateError) return error
  if (error instanceof ProtocolError) return sqlError(error.code, error.message)
  if (error instanceof BackendError) {
    if (!LOCAL_CONFLICTS.includes(error.code) || /\(OC00\d\)$/.test(error.message)) return error
    // Only a wait for a table has a position, that of the table's name, and only DDL holds such a lock.
    const isAboutSchema = isDdl || (error.code === LOCK_NOT_AVAILABLE && error.fields.P !== undefined)
    return new SqlStateError(isAboutSchema ? 'schemaConflict' : 'conflict')
  }
  if (!(error instanceof DsqlError)) return new SqlStateError('unavailable')
  if (error.code === 'Unsupported') return notSupported(error.message)
  if (error.code === 'ClusterFailed')
    return new SqlStateError('unavailable', {
      detail: 'The cluster is FAILED, because it cannot apply an earlier commit. This transaction was not committed.',
      hint: 'See borealis status.',
    })
  const detail = 'The transaction may or may not have been committed.'
  return new SqlStateError(COMMIT_ERRORS[error.code], error.code === 'OutcomeUnknown' ? { detail } : {})
}

function fieldsOf({ code, message, details: { detail, hint, position } }: SqlStateError): ErrorFields {
  return {
    C: code,
    M: message,
    ...(detail !== undefined && { D: detail }),
    ...(hint !== undefined && { H: hint }),
    ...(position !== undefined && { P: `${position}` }),
  }
}

/** @param statement the one that has failed, if the server has seen it without the rest of the client's text */
export function errorFields(error: unknown, severity: 'ERROR' | 'FATAL', statement?: Statement): ErrorFields {
  const worded = wordedError(error, statement?.kind === 'ddl')
  const { S: _, V: __, W: where = '', ...fields } = worded instanceof BackendError ? worded.fields : fieldsOf(worded)
  const position = fields.P === undefined ? {} : { P: `${Number(fields.P) + (statement?.offset ?? 0)}` }
  const context = where.split('\n').filter((line) => !CATALOG_FRAME.test(line))
  return { S: severity, V: severity, ...fields, ...position, ...(context[0] && { W: context.join('\n') }) }
}
