/**
 * The operations of the Data API, with AWS's schemas. Loaded at the first request. The region only decides what a caller may
 * use: parameters are parsed and statements run in a process of their own (`process/`).
 */
import * as client from '@aws-sdk/client-rds-data'
import type { DatabaseAccess } from '../calls/database-access.ts'
import type { RequestContext, Responder } from '../calls/service.ts'
import { ApiError, invalidValue, malformed, refuse, UnknownOutcome } from '../errors/api-error.ts'
import { type RestInput, readRestInput, readRestOutline } from '../protocols/rest-json-input.ts'
import { restJsonResponder } from '../protocols/rest-json-responder.ts'
import { type OperationShape, operationShapes } from '../query/shapes.ts'
import { withAddedShapes } from './added-shapes.ts'
import { ScanQueue } from './process/call-admission.ts'
import { checkInput } from './process/call-input.ts'
import { DataApiProcess } from './process/data-api-process.ts'
import { REQUEST_VALUES_MAX } from './process/limits.ts'
import { unknownOutcome } from './process/messages.ts'
import { authorizedCluster, grantCall } from './requests/call-grant.ts'
import { CancellableCalls } from './requests/cancellable-calls.ts'

const shapes = withAddedShapes(operationShapes(client))

/** The region parses these requests itself. They have an ARN and an id. */
const CANCEL_BYTES_MAX = 4096

interface RegionState {
  readonly process: DataApiProcess
  readonly cancellable: CancellableCalls
  readonly scans: ScanQueue
}

const states = new WeakMap<DatabaseAccess, RegionState>()

function stateOf(databases: DatabaseAccess): RegionState {
  const state = states.get(databases) ?? {
    process: new DataApiProcess(databases, shapes),
    cancellable: new CancellableCalls(),
    scans: new ScanQueue(),
  }
  states.set(databases, state)
  return state
}

function cancelStatement(shape: OperationShape, input: RestInput, context: RequestContext): object {
  if (input.body.length > CANCEL_BYTES_MAX) throw malformed(`The request must have at most ${CANCEL_BYTES_MAX} bytes.`)
  const { resourceArn, statementId } = readRestInput(shape.input, input)
  const { resourceId } = authorizedCluster(context, 'ExecuteStatement', `${resourceArn}`)
  return { found: stateOf(context.databases).cancellable.cancel(context.caller, resourceId, `${statementId}`) }
}

async function runSql(shape: OperationShape, input: RestInput, context: RequestContext): Promise<Uint8Array> {
  const { process, cancellable, scans } = stateOf(context.databases)
  const [done, cancellation] = [new AbortController(), new AbortController()]
  const { input: outline, values } = await scans.run(input.body.length, () => readRestOutline(shape.input, input))
  const named = checkInput(outline)
  try {
    // Only an authorized call is queued and parsed. The grant checks again, with the values that the process has read.
    authorizedCluster(context, shape.name, named.resourceArn)
    if (values > REQUEST_VALUES_MAX) throw invalidValue(`A request can have at most ${REQUEST_VALUES_MAX} values.`)
    return await process.run({
      ...{ operation: shape.name, input, values, account: context.plane.account, cancelled: cancellation.signal },
      grant(target) {
        const cluster = authorizedCluster(context, shape.name, target.resourceArn)
        if (target.statementId !== undefined)
          cancellable.add(context.caller, cluster.resourceId, target.statementId, cancellation, done.signal)
        return grantCall(context, cluster, target, done.signal)
      },
    })
  } catch (error) {
    // As in CloudTrail, statements are not logged. Refusals are.
    if (error instanceof ApiError && error.status === 403) context.onCall({ shape, input: { ...named } })
    throw error
  } finally {
    done.abort()
  }
}

const protocol = restJsonResponder({
  shapes,
  errorNames: { InternalFailure: 'InternalServerErrorException', ServiceUnavailable: 'ServiceUnavailableError' },
  async run(shape, input, context) {
    if (shape.name === 'ExecuteSql')
      refuse(
        'BadRequestException',
        "ExecuteSql isn't supported for provisioned and Serverless v2 clusters. Use ExecuteStatement.",
      )
    return shape.name === 'CancelStatement' ? cancelStatement(shape, input, context) : runSql(shape, input, context)
  },
})

export const responder: Responder = {
  ...protocol,
  respondWithError: (error, ...request) =>
    protocol.respondWithError(error instanceof UnknownOutcome ? unknownOutcome(error.message) : error, ...request),
}
