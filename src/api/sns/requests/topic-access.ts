/** Finds the topics and subscriptions that requests name, and checks the caller's rights to them. */
import type { ControlPlane } from '../../../control/interface/control-plane.ts'
import {
  findSubscription,
  findTopic,
  parseSubscriptionArn,
  parseTopicArn,
  type Subscription,
  type Topic,
  topicArn,
} from '../../../services/notifications/topic-records.ts'
import { UserError } from '../../../system/user-error.ts'
import { authorize, type ConditionKeys, foreignRefusal, ownerOfArn, refusalOf } from '../../calls/authorization.ts'
import { pager } from '../../calls/pages.ts'
import type { RequestContext } from '../../calls/service.ts'
import { ApiError } from '../../errors/api-error.ts'

/** An operation that awaits something looks its topic up again in its transaction. */
export type SnsOperation<Input, Output = undefined> = (
  input: Input,
  context: RequestContext,
) => Output | Promise<Output>

export const invalidParameter = (name: string, reason: string): ApiError =>
  new ApiError('InvalidParameter', 400, `Invalid parameter: ${name}: ${reason}`)

/** Returns the error of a parameter for a `UserError`, and other errors unchanged. */
export const asInvalid = (name: string, error: unknown): unknown =>
  error instanceof UserError ? invalidParameter(name, error.message) : error

/** SNS's requests have no page size. */
export const pageOf = pager({
  size: { member: 'MaxResults', max: 100 },
  token: 'NextToken',
  next: 'NextToken',
  errors: { size: 'InvalidParameter', token: 'InvalidParameter' },
})

/** The root user of its account can always repair the policy of a topic. */
const ROOT_ACTIONS = ['GetTopicAttributes', 'SetTopicAttributes', 'DeleteTopic']

export interface FoundTopic {
  /** The account of the topic. */
  readonly owner: ControlPlane
  readonly arn: string
  readonly topic: Topic
}

const policyOf = (topic: Topic | undefined) =>
  topic && ({ document: topic.attributes.Policy, type: 'resource', ids: topic.principalIds } as const)

/** @param name a topic of the caller's account */
export function maySubscribe(context: RequestContext, name: string, keys: ConditionKeys): boolean {
  const { plane } = context
  const policy = policyOf(findTopic(plane.database, name))
  return refusalOf(context, { action: 'sns:Subscribe', resource: topicArn(plane, name), keys, policy }) === undefined
}

/**
 * Other accounts can only publish, if the topic's policy allows it.
 * @returns undefined if the caller's account has no such topic @throws ApiError
 */
export function authorizeTopic(
  context: RequestContext,
  operation: string,
  arn = '',
  keys: ConditionKeys = {},
): FoundTopic | undefined {
  const { plane, caller } = context
  const named = parseTopicArn(arn)
  if (named?.region !== plane.region)
    throw invalidParameter('TopicArn', `it must be the ARN of a topic in ${plane.region}`)
  const owner = ownerOfArn(context, arn)
  const topic = owner.account === named.account ? findTopic(owner.database, named.name) : undefined
  const access = { action: `sns:${operation}`, resource: arn, keys, policy: policyOf(topic) }
  if (named.account !== plane.account) {
    if (operation !== 'Publish')
      throw new ApiError('AuthorizationError', 403, `Only the account of a topic can call ${operation}.`)
    if (topic === undefined || refusalOf(context, access) !== undefined)
      throw foreignRefusal(context, access.action, arn)
  } else if (caller.identity.of !== 'root' || !ROOT_ACTIONS.includes(operation)) authorize(context, access)
  return topic && { owner, arn, topic }
}

/** @throws ApiError as `authorizeTopic`, and `NotFound` */
export function topicNamed(...request: Parameters<typeof authorizeTopic>): FoundTopic {
  const found = authorizeTopic(...request)
  if (found === undefined) throw new ApiError('NotFound', 404, 'Topic does not exist')
  return found
}

/** Rights to a subscription are those to its topic. @returns undefined if it does not exist @throws ApiError */
export function authorizeSubscription(context: RequestContext, operation: string, arn = ''): Subscription | undefined {
  const named = parseSubscriptionArn(arn)
  if (named === undefined) throw invalidParameter('SubscriptionArn', 'it must be the ARN of a subscription')
  const found = authorizeTopic(context, operation, topicArn(named, named.name))
  const subscription = found && findSubscription(found.owner.database, named.id)
  return subscription?.topic === named.name ? subscription : undefined
}

/** @throws ApiError as `authorizeSubscription`, and `NotFound` */
export function subscriptionNamed(...request: Parameters<typeof authorizeSubscription>): Subscription {
  const found = authorizeSubscription(...request)
  if (found === undefined) throw new ApiError('NotFound', 404, 'Subscription does not exist')
  return found
}
