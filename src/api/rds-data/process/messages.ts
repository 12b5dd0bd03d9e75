/**
 * The messages between the region and the process of the Data API. For each authorized call, the region sends the request as it came. The
 * process parses it and asks for a grant, again while it waits for a writer. Then it sends the response.
 */
import type { DatabaseLogin, DatabaseServer } from '../../calls/database-access.ts'
import { ApiError } from '../../errors/api-error.ts'
import type { RestInput } from '../../protocols/rest-json-input.ts'
import { DetailedError } from '../../protocols/rest-json-responder.ts'
import type { OperationShape } from '../../query/shapes.ts'

/** The members of a request by which the region decides. */
export interface CallTarget {
  readonly resourceArn: string
  readonly secretArn: string
  readonly transactionId?: string | undefined
  readonly statementId?: string | undefined
  readonly asOf?: Date | undefined
}

export interface Grant {
  readonly account: string
  /** The account, the cluster and the secret. A transaction can only be used with those that began it. */
  readonly owner: string
  /** `EngineKind.name` */
  readonly engine: string
  readonly login: DatabaseLogin
  /** null while no writer is available, and for calls in a transaction, which has its session. */
  readonly server: DatabaseServer | null
}

export interface Refusal {
  readonly code: string
  readonly status: number
  readonly message: string
  readonly members: object
}

export type RegionMessage =
  /** The first message. Loading AWS's packages again would double the time and the memory that the process needs to start. */
  | { readonly is: 'shapes'; readonly shapes: ReadonlyMap<string, OperationShape> }
  | { readonly is: 'call'; readonly id: number; readonly operation: string; readonly input: RestInput }
  /** null: the region has refused the call, and answered it. */
  | { readonly is: 'grant'; readonly id: number; readonly grant: Grant | null }
  | { readonly is: 'cancel'; readonly id: number }
  | { readonly is: 'ping' }

export type ProcessMessage =
  | { readonly is: 'question'; readonly id: number; readonly target: CallTarget }
  | { readonly is: 'response'; readonly id: number; readonly body: Uint8Array }
  /** `continues`: the statement is still running, and `ended` follows. */
  | { readonly is: 'refusal'; readonly id: number; readonly refusal: Refusal; readonly continues: boolean }
  | { readonly is: 'ended'; readonly id: number }
  | { readonly is: 'pong' }

export const toRefusal = (error: ApiError): Refusal => ({
  ...{ code: error.code, status: error.status, message: error.message },
  members: error instanceof DetailedError ? error.members : {},
})

export const fromRefusal = ({ code, status, message, members }: Refusal): ApiError =>
  new DetailedError(code, status, message, members)

/** Returns the error for a call that has not run, and that SDKs repeat. */
export const serviceUnavailable = (message: string): ApiError => new ApiError('ServiceUnavailableError', 503, message)

export const databaseError = (message: string): ApiError => new ApiError('DatabaseErrorException', 400, message)

/** SDKs repeat a call after a status of 500 or more, which could apply a change twice. */
export const unknownOutcome = (reason: string): ApiError =>
  databaseError(
    `${reason} An open transaction was rolled back; a statement outside of one, or a commit, may have succeeded; SQLState: 08007`,
  )
