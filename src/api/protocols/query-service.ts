/** A service with the query protocol, whose operations and schemas are loaded at the first request. */
import type { RequestContext, Service } from '../calls/service.ts'
import type { OperationShape } from '../query/shapes.ts'
import { type QueryApi, respondToQuery, respondWithQueryError } from './query-protocol.ts'

export interface QueryOperations {
  readonly shapes: ReadonlyMap<string, OperationShape>
  run(operation: string, input: Readonly<Record<string, unknown>>, context: RequestContext): Promise<object | undefined>
}

export function queryService(
  name: string,
  api: Omit<QueryApi, 'shapes'>,
  load: () => Promise<QueryOperations>,
): Service {
  let loading: Promise<QueryOperations> | undefined
  return {
    name,
    async respond(request, context) {
      loading ??= load()
      const { shapes, run } = await loading
      return respondToQuery({ ...api, shapes }, request, context, (operation, input) => run(operation, input, context))
    },
    respondWithError: (error, requestId) => respondWithQueryError({ ...api, shapes: new Map() }, error, requestId),
  }
}
