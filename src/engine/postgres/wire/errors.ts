/** The errors of PostgreSQL's protocol. The `code` of each is its SQLSTATE. */
import { CodedError } from '../../../system/coded-error.ts'

/** The fields of an ErrorResponse or a NoticeResponse, by their letter. */
export type ErrorFields = Readonly<Record<string, string>>

/** An error that the server has sent. */
export class BackendError extends CodedError<string> {
  readonly fields: ErrorFields
  constructor(fields: ErrorFields) {
    super(fields.C ?? 'XX000', fields.M ?? 'unknown error')
    this.fields = fields
  }
}

/** The peer has violated the protocol (08P01), has sent invalid text (22021), or has disconnected (08006). */
export class ProtocolError extends CodedError<'08P01' | '22021' | '08006'> {}

/** A message is above the limit of its reader, or has an impossible length. */
export class MessageTooLong extends ProtocolError {
  constructor() {
    super('08P01', 'invalid message length')
  }
}

export const protocolViolation = (message: string): ProtocolError => new ProtocolError('08P01', message)
