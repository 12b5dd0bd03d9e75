/** The process of the Data API (`messages.ts`). It has all sessions and transactions, and ends with the region. */
import { connectToParent } from '../../../ipc/child.ts'
import { ApiError } from '../../errors/api-error.ts'
import { readRestInput } from '../../protocols/rest-json-input.ts'
import type { OperationShape } from '../../query/shapes.ts'
import { REQUEST_VALUES_MAX, TIME_LIMITS } from './limits.ts'
import { type CallTarget, type Grant, type ProcessMessage, type RegionMessage, toRefusal } from './messages.ts'
import { SqlCalls } from './sql-calls.ts'

interface Call {
  readonly cancellation: AbortController
  answer?: (grant: Grant | null) => void
  /** Settles when a statement that has outlived its call ends. */
  statement?: Promise<unknown>
}

const sqlCalls = new SqlCalls(TIME_LIMITS)
const calls = new Map<number, Call>()
let shapes: ReadonlyMap<string, OperationShape> = new Map()

function ask(id: number, call: Call, target: CallTarget): Promise<Grant> {
  send({ is: 'question', id, target })
  return new Promise((resolve, reject) => {
    call.answer = (grant) => (grant ? resolve(grant) : reject(new ApiError('Refused', 400, 'The region has answered.')))
  })
}

function asApiError(error: unknown, operation: string): ApiError {
  if (error instanceof ApiError) return error
  console.error(`${new Date().toISOString()} ${operation} failed: ${(error as Error).stack ?? error}`)
  return new ApiError('InternalFailure', 500, 'An internal error has occurred.')
}

async function run({ id, operation, input }: Extract<RegionMessage, { is: 'call' }>): Promise<void> {
  const call: Call = { cancellation: new AbortController() }
  calls.set(id, call)
  try {
    const shape = shapes.get(operation)
    if (shape === undefined) throw new TypeError('the region has sent an unknown operation')
    const response = await sqlCalls.run(operation, readRestInput(shape.input, input, REQUEST_VALUES_MAX), {
      grant: (target) => ask(id, call, target),
      cancelled: call.cancellation.signal,
      onContinue: (statement) => {
        call.statement = statement
      },
    })
    send({ is: 'response', id, body: Buffer.from(response) })
  } catch (error) {
    const { statement } = call
    send({ is: 'refusal', id, refusal: toRefusal(asApiError(error, operation)), continues: statement !== undefined })
    const ended = (): void => send({ is: 'ended', id })
    statement?.then(ended, ended)
  } finally {
    calls.delete(id)
  }
}

const send: (message: ProcessMessage) => void = connectToParent((message: RegionMessage) => {
  if (message.is === 'shapes') shapes = message.shapes
  else if (message.is === 'call') void run(message)
  else if (message.is === 'grant') calls.get(message.id)?.answer?.(message.grant)
  else if (message.is === 'ping') send({ is: 'pong' })
  else calls.get(message.id)?.cancellation.abort()
})
