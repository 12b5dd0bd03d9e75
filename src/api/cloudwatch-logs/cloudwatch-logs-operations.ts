/** The operations of CloudWatch Logs, with AWS's schemas. Loaded at the first request. */
import * as client from '@aws-sdk/client-cloudwatch-logs'
import type { Operations } from '../calls/service.ts'
import { refuse } from '../errors/api-error.ts'
import { jsonResponder } from '../protocols/json-responder.ts'
import { exportedOperations } from '../query/exported-operations.ts'
import { operationShapes } from '../query/shapes.ts'
import * as absentResources from './operations/absent-resources.ts'
import * as events from './operations/events.ts'
import * as groups from './operations/groups.ts'
import * as streams from './operations/streams.ts'
import * as tags from './operations/tags.ts'
import type { LogsCall, LogsOperation } from './requests/logs-call.ts'

const shapes = operationShapes(client)

type AnyOperation = LogsOperation<Readonly<Record<string, unknown>>, object | undefined>

const OPERATIONS = new Map(exportedOperations<AnyOperation>([absentResources, events, groups, streams, tags], shapes))

const CLOUDWATCH_LOGS: Operations = {
  shapes,
  async run(name, input, context) {
    const operation = OPERATIONS.get(name)
    if (operation === undefined) return refuse('InvalidOperationException', `${name} is not supported in this region.`)
    const { plane, nowMs } = context
    const call: LogsCall = { logs: plane.logGroups, nowMs, operation: name, context }
    return operation(input, call)
  },
}

export const responder = jsonResponder('Logs_20140328', CLOUDWATCH_LOGS)
