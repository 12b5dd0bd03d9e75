/** The type of the operations of Performance Insights, and the checks that all of them begin with. */

import type { Instance } from '../../../records/clusters/descriptions.ts'
import { arnOf } from '../../../records/names/arn.ts'
import { tagsOf } from '../../../records/resources/tags.ts'
import { INSIGHTS_CONTEXT } from '../../../services/insights/history-keys.ts'
import { authorize, type ConditionKeys, taggedKeys } from '../../calls/authorization.ts'
import type { RequestContext } from '../../calls/service.ts'
import { refuse } from '../../errors/api-error.ts'
import { authorizeServiceKey } from '../../kms/requests/key-access.ts'

export interface PiCall {
  /** `GetResourceMetrics` */
  readonly operation: string
  readonly context: RequestContext
}

export type PiOperation<Input, Output> = (input: Input, call: PiCall) => Promise<Output> | Output

export const INVALID = 'InvalidArgumentException'

export function refuseArgument(message: string): never {
  refuse(INVALID, message)
}

/** Shortens a text of the request for a message. */
export const quoted = (text: string | undefined): string => JSON.stringify(text?.slice(0, 100) ?? '')

export interface ResourceInput {
  readonly ServiceType: string | undefined
  readonly Identifier: string | undefined
}

export const piArn = ({ context: { plane } }: PiCall, path: string): string =>
  `arn:aws:pi:${plane.region}:${plane.account}:${path}`

/** Finds the instance of a request, after the caller's rights were checked. @throws ApiError */
export function sampledInstance({ context: { plane } }: PiCall, { ServiceType, Identifier }: ResourceInput): Instance {
  if (ServiceType !== 'RDS') refuseArgument('ServiceType must be RDS.')
  const name = plane.insights.nameOf(Identifier ?? '')
  const instance = name === undefined ? undefined : plane.instance(name)
  // AWS answers like this, too.
  if (instance === undefined)
    refuse('NotAuthorizedException', `No DB instance of this account has the DbiResourceId ${quoted(Identifier)}.`)
  if (!instance.settings.insightsRetentionDays)
    refuse(
      'NotAuthorizedException',
      `Performance Insights is off for ${instance.name}. Use ModifyDBInstance with EnablePerformanceInsights.`,
    )
  return instance
}

/** Returns the tags of an instance as condition keys, so that a policy that hides it by a tag also hides its statements. */
export function instanceTagKeys({ context: { plane } }: PiCall, { Identifier = '' }: ResourceInput): ConditionKeys {
  const name = plane.insights.nameOf(Identifier)
  const isOwn = name !== undefined && plane.instance(name) !== undefined
  return taggedKeys('aws:ResourceTag', isOwn ? tagsOf(plane.database, arnOf(plane, 'db', name)) : [])
}

/** @param dimensions all that the request groups by, filters by or reads */
export const metricsAccess = (call: PiCall, input: ResourceInput, dimensions: readonly string[] = []) => ({
  action: `pi:${call.operation}`,
  resource: piArn(call, `metrics/rds/${input.Identifier}`),
  keys: {
    ...instanceTagKeys(call, input),
    ...(dimensions.length > 0 && { 'pi:Dimensions': [...new Set(dimensions)] }),
  } satisfies ConditionKeys,
})

/** Checks the right to read the metrics of an instance, and finds it. @throws ApiError */
export function readableInstance(call: PiCall, input: ResourceInput, dimensions?: readonly string[]): Instance {
  authorize(call.context, metricsAccess(call, input, dimensions))
  return sampledInstance(call, input)
}

/** Checks the right to the separate KMS key of an instance's history, if it has one. @throws ApiError; KeyError */
export async function withHistoryAccess({ context }: PiCall, instance: Instance): Promise<Instance> {
  const reference = instance.settings.insightsKey?.kmsKey
  const encryptionContext = { ...INSIGHTS_CONTEXT, 'aws:rds:db-id': instance.resourceId }
  if (reference !== undefined)
    await authorizeServiceKey(context, { service: 'rds', reference, action: 'Decrypt', encryptionContext })
  return instance
}

export const paging = (max: number) =>
  ({
    size: { member: 'MaxResults', max },
    token: 'NextToken',
    next: 'NextToken',
    errors: { size: INVALID, token: INVALID },
  }) as const
