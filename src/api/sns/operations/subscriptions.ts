/** Operations on the subscriptions of topics. */
import { randomBytes, randomUUID } from 'node:crypto'
import type * as aws from '@aws-sdk/client-sns'
import type { ControlPlane } from '../../../control/interface/control-plane.ts'
import { sealSecret } from '../../../records/sealing/secret-texts.ts'
import { clearQueue, enqueue, queueLength } from '../../../services/notifications/message-queue.ts'
import { ensureSigningKey } from '../../../services/notifications/signing-key.ts'
import {
  fullEndpoint,
  PROTOCOLS,
  putSubscription,
  removeSubscription,
  type Subscription,
  subscriptionArn,
  subscriptions,
  subscriptionsOf,
  topicArn,
} from '../../../services/notifications/topic-records.ts'
import { authorize } from '../../calls/authorization.ts'
import { maskUrlPassword } from '../../calls/call-log.ts'
import { ApiError } from '../../errors/api-error.ts'
import { changeSubscriptionAttributes, wouldChange } from '../requests/attributes.ts'
import { confirm, subscriptionWithToken } from '../requests/confirmation.ts'
import { checkEndpoint } from '../requests/endpoint.ts'
import {
  authorizeSubscription,
  invalidParameter,
  maySubscribe,
  pageOf,
  type SnsOperation,
  subscriptionNamed,
  topicNamed,
} from '../requests/topic-access.ts'

/** The limit for an account. Each may have a connection or a process at the same time. */
export const SUBSCRIPTIONS_MAX = 200

type Request = Pick<Subscription, 'topic' | 'protocol' | 'endpoint' | 'attributes'>

/** Returns the subscription of a topic with this endpoint, or else a new one. */
function findOrCreate({ database }: ControlPlane, request: Request): Subscription {
  const { connection } = database
  const all = subscriptions(database)
  const existing = all.find(
    (each) =>
      each.topic === request.topic &&
      each.protocol === request.protocol &&
      fullEndpoint(connection, each) === request.endpoint,
  )
  if (existing !== undefined) return existing
  if (all.length >= SUBSCRIPTIONS_MAX)
    throw new ApiError('SubscriptionLimitExceeded', 403, `An account can have ${SUBSCRIPTIONS_MAX} subscriptions.`)
  const endpoint = maskUrlPassword(request.endpoint)
  const created: Subscription = {
    ...request,
    id: randomUUID(),
    endpoint,
    sealedUrl: endpoint === request.endpoint ? undefined : sealSecret(connection, request.endpoint, 'endpoint'),
    state: request.protocol === 'lambda' ? 'protected' : 'pending',
    token: randomBytes(32).toString('hex'),
  }
  putSubscription(database, created)
  return created
}

const endpointKeys = (protocol: string | undefined, endpoint: string) => ({
  'sns:Protocol': protocol,
  'sns:Endpoint': endpoint,
})

/** Repeating it sends the request for confirmation again. */
export const subscribe: SnsOperation<aws.SubscribeInput, aws.SubscribeResponse> = async (input, context) => {
  const { plane, nowMs } = context
  const { Endpoint: endpoint = '', Attributes: given = {} } = input
  const find = () => topicNamed(context, 'Subscribe', input.TopicArn, endpointKeys(input.Protocol, endpoint))
  find()
  const protocol = PROTOCOLS.find((each) => each === input.Protocol)
  if (protocol === undefined) throw invalidParameter('Protocol', `this region supports ${PROTOCOLS.join(', ')}`)
  const attributes = changeSubscriptionAttributes(protocol, {}, given)
  await checkEndpoint(context, protocol, endpoint)
  await ensureSigningKey(plane.database.connection, nowMs)
  return plane.transaction(() => {
    const subscription = findOrCreate(plane, { topic: find().topic.name, protocol, endpoint, attributes })
    const { id, state, attributes: present } = subscription
    if (wouldChange(present, changeSubscriptionAttributes(protocol, present, given)))
      throw invalidParameter('Attributes', 'the subscription already exists with different attributes')
    if (state === 'pending') {
      clearQueue(plane.database, id)
      enqueue(plane.database, { id: randomUUID(), atMs: nowMs, body: { is: 'confirmation' } }, [id])
    }
    const hasArn = state !== 'pending' || input.ReturnSubscriptionArn === true
    return { SubscriptionArn: hasArn ? subscriptionArn(plane, subscription) : 'pending confirmation' }
  })
}

export const confirmSubscription: SnsOperation<aws.ConfirmSubscriptionInput, aws.ConfirmSubscriptionResponse> = (
  input,
  context,
) => {
  const { owner, topic } = topicNamed(context, 'ConfirmSubscription', input.TopicArn)
  const subscription = subscriptionWithToken(owner.database, topic.name, input.Token ?? '')
  const state = input.AuthenticateOnUnsubscribe?.toLowerCase() === 'true' ? 'protected' : 'confirmed'
  owner.transaction(() => confirm(owner.database, subscription, state))
  return { SubscriptionArn: subscriptionArn(owner, subscription) }
}

/** Also ends a subscription that was never confirmed, unlike AWS. Succeeds if it does not exist. */
export const unsubscribe: SnsOperation<aws.UnsubscribeInput> = (input, context) => {
  const { plane } = context
  const found = authorizeSubscription(context, 'Unsubscribe', input.SubscriptionArn)
  if (found !== undefined) plane.transaction(() => removeSubscription(plane.database, found.id))
}

export const setSubscriptionAttributes: SnsOperation<aws.SetSubscriptionAttributesInput> = (input, context) => {
  const { plane } = context
  const { SubscriptionArn, AttributeName = '', AttributeValue = '' } = input
  const found = subscriptionNamed(context, 'SetSubscriptionAttributes', SubscriptionArn)
  const attributes = changeSubscriptionAttributes(found.protocol, found.attributes, { [AttributeName]: AttributeValue })
  plane.transaction(() => putSubscription(plane.database, { ...found, attributes }))
}

const summaryOf = (plane: ControlPlane, subscription: Subscription) => ({
  SubscriptionArn: subscriptionArn(plane, subscription),
  TopicArn: topicArn(plane, subscription.topic),
  Owner: plane.account,
  Protocol: subscription.protocol,
  // Earlier versions have stored a token without a password unmasked.
  Endpoint: maskUrlPassword(subscription.endpoint),
})

export const getSubscriptionAttributes: SnsOperation<
  aws.GetSubscriptionAttributesInput,
  aws.GetSubscriptionAttributesResponse
> = (input, context) => {
  const { plane } = context
  const found = subscriptionNamed(context, 'GetSubscriptionAttributes', input.SubscriptionArn)
  const { FilterPolicyScope = 'MessageAttributes', ...attributes } = found.attributes
  const Endpoint = fullEndpoint(plane.database.connection, found)
  return {
    Attributes: {
      ...attributes,
      // Terraform expects a scope exactly if there is a policy.
      ...(attributes.FilterPolicy !== undefined && { FilterPolicyScope }),
      ...summaryOf(plane, found),
      // Terraform replaces a subscription whose endpoint differs from the configured one.
      ...(maySubscribe(context, found.topic, endpointKeys(found.protocol, Endpoint)) && { Endpoint }),
      PendingConfirmation: `${found.state === 'pending'}`,
      ConfirmationWasAuthenticated: `${found.state === 'protected'}`,
      // AWS has CloudWatch metrics and logs instead of these two.
      PendingMessages: `${queueLength(plane.database, found.id)}`,
      ...(found.lastError !== undefined && { LastDeliveryError: found.lastError }),
    },
  }
}

function listOf(
  plane: ControlPlane,
  all: readonly Subscription[],
  input: aws.ListSubscriptionsInput,
): aws.ListSubscriptionsResponse {
  const { items, ...next } = pageOf(all, input, ({ id }) => id)
  const Subscriptions = items.map((each) => ({
    ...summaryOf(plane, each),
    ...(each.state === 'pending' && { SubscriptionArn: 'PendingConfirmation' }),
  }))
  return { Subscriptions, ...next }
}

export const listSubscriptions: SnsOperation<aws.ListSubscriptionsInput, aws.ListSubscriptionsResponse> = (
  input,
  context,
) => {
  const { plane } = context
  authorize(context, { action: 'sns:ListSubscriptions', resource: topicArn(plane, '*') })
  return listOf(plane, subscriptions(plane.database), input)
}

export const listSubscriptionsByTopic: SnsOperation<
  aws.ListSubscriptionsByTopicInput,
  aws.ListSubscriptionsByTopicResponse
> = (input, context) => {
  const { owner, topic } = topicNamed(context, 'ListSubscriptionsByTopic', input.TopicArn)
  return listOf(owner, subscriptionsOf(owner.database, topic.name), input)
}
