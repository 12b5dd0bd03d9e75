/** The errors that the pool sends to its clients. */
import { messageOf } from '../../../system/user-error.ts'
import { PoolError } from '../../interface/pool-protocol.ts'
import { BackendError, type ErrorFields, ProtocolError } from '../wire/errors.ts'
import { encodeErrorResponse } from '../wire/messages.ts'

const SQLSTATES: Readonly<Record<PoolError['code'], string>> = {
  BorrowTimeout: '08000',
  Cancelled: '57014',
  NoReaders: '08004',
  LoginRefused: '28000',
  TooManyClients: '53300',
  IdleTimeout: '57P05',
  Stalled: '08006',
  OutOfMemory: '53200',
  Shutdown: '57P01',
}

function fieldsOf(error: unknown): ErrorFields {
  if (error instanceof BackendError) return error.fields
  if (error instanceof PoolError)
    return error.cause instanceof BackendError ? error.cause.fields : { C: SQLSTATES[error.code], M: error.message }
  return { C: error instanceof ProtocolError ? error.code : '08006', M: messageOf(error) }
}

/** Explains to a session why it ends with the error of a login. */
export const loginExpired = (refusal: PoolError): BackendError =>
  new BackendError({
    C: fieldsOf(refusal).C ?? SQLSTATES.LoginRefused,
    M: `terminating connection because the server no longer accepts its login: ${refusal.message}`,
    H: 'Reconnect with the current credentials.',
  })

export const cannotForward = (reason: string): BackendError =>
  new BackendError({ C: '25006', M: `cannot forward this statement to the writer: ${reason}` })

export const stateLost = (): BackendError =>
  new BackendError({
    C: '08006',
    M: 'terminating connection because the proxy cannot keep session state that a recently changed function, trigger or view may have set',
    H: 'Reconnect, and set the state again.',
  })

export const unverifiedRead = (): BackendError =>
  new BackendError({
    C: '40001',
    M: 'a function, view or policy may have changed while this statement ran on a reader, where it could not write',
    H: 'Retry the statement.',
  })

export const writeLost = (): BackendError =>
  new BackendError({
    C: '08006',
    M: 'terminating connection because a recent query ran on a reader, and concurrent DDL has made it write',
    H: 'Reconnect. The query has written nothing.',
  })

export function encodeError(severity: 'ERROR' | 'FATAL', error: unknown): Buffer {
  const { S: _translated, V: _severity, ...fields } = fieldsOf(error)
  return encodeErrorResponse({ S: severity, V: severity, ...fields })
}
