/** The errors that the pool itself sends to clients. */
import { PoolError } from '../../interface/pool-protocol.ts'
import { errorIn, errorPayload } from '../wire/messages.ts'

/** Numbers and SQLSTATEs. 9501 is RDS Proxy's, and the others are MySQL's. */
const ERRORS = {
  BorrowTimeout: [9501, 'HY000'],
  NoReaders: [9501, 'HY000'],
  Cancelled: [1317, '70100'],
  LoginRefused: [1045, '28000'],
  TooManyClients: [1040, '08004'],
  IdleTimeout: [4031, 'HY000'],
  Stalled: [1159, '08S01'],
  OutOfMemory: [1041, 'HY000'],
  Shutdown: [1053, '08S01'],
  BadHandshake: [1043, '08S01'],
  UnsupportedPlugin: [1251, '08004'],
  TlsRequired: [3159, 'HY000'],
  ServerLost: [1158, '08S01'],
  Aborted: [1152, '08S01'],
  TooLarge: [1153, '08S01'],
  OutOfOrder: [1156, '08S01'],
  Malformed: [1835, 'HY000'],
  NoDatabase: [1046, '3D000'],
  ReadOnlyTransaction: [1792, '25006'],
  UnknownThread: [1094, 'HY000'],
  NotOwner: [1095, 'HY000'],
  UnknownVariable: [1193, 'HY000'],
  WrongValue: [1231, '42000'],
  Unsupported: [1235, '42000'],
  WrongScope: [1238, 'HY000'],
  UnknownStatement: [1243, 'HY000'],
  TooManyStatements: [1461, '42000'],
} as const

/** An error packet for the client: the pool's own, or one that a server has sent to the pool. */
export class ClientError extends Error {
  readonly payload: Buffer
  readonly number: number

  constructor(payload: Buffer) {
    const { message, number } = errorIn(payload)!
    super(message)
    this.payload = payload
    this.number = number
  }

  is(code: keyof typeof ERRORS): boolean {
    return this.number === ERRORS[code][0]
  }
}

/** The server refuses a part of the session's state, such as a revoked role. The session cannot continue. */
export class ReplayFailed extends ClientError {}

/** A server connection has closed before its response. */
export class ServerLost extends Error {}

export const clientError = (code: keyof typeof ERRORS, message: string): ClientError =>
  new ClientError(errorPayload(ERRORS[code][0], ERRORS[code][1], message))

export const accessDenied = (user: string, address: string, detail = 'using password: YES'): ClientError =>
  clientError('LoginRefused', `Access denied for user '${user}'@'${address}' (${detail})`)

export function toClientError(error: unknown): ClientError {
  if (error instanceof ClientError) return error
  if (error instanceof PoolError)
    return error.cause instanceof ClientError ? error.cause : clientError(error.code, error.message)
  if (error instanceof ServerLost)
    return clientError('ServerLost', `The proxy lost its connection to the database instance. ${error.message}`.trim())
  if (error instanceof RangeError) return clientError('Malformed', 'Malformed communication packet')
  return clientError('Aborted', `Aborted connection: ${(error as Error).message}`)
}
