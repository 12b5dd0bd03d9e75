/** Operations on topics. */
import { isDeepStrictEqual } from 'node:util'
import type * as aws from '@aws-sdk/client-sns'
import { replaceTags, tagsOf } from '../../../records/resources/tags.ts'
import { PolicyError } from '../../../services/iam/policy-document.ts'
import { PrincipalDirectory } from '../../../services/iam/principal-directory.ts'
import { createTopicKey, type TopicKey, topicKeyContext } from '../../../services/notifications/message-encryption.ts'
import {
  type Attributes,
  findTopic,
  putTopic,
  removeTopic,
  subscriptionsOf,
  TOPIC_NAME,
  type Topic,
  topicArn,
  topicNames,
} from '../../../services/notifications/topic-records.ts'
import { authorize, requestedTagKeys } from '../../calls/authorization.ts'
import type { RequestContext } from '../../calls/service.ts'
import { toTagMap } from '../../calls/tag-rules.ts'
import { ApiError, invalidCombination } from '../../errors/api-error.ts'
import { authorizeServiceKey } from '../../kms/requests/key-access.ts'
import { parseTopicAttributes, withChanges, wouldChange } from '../requests/attributes.ts'
import { authorizeTopic, invalidParameter, pageOf, type SnsOperation, topicNamed } from '../requests/topic-access.ts'
import { parseTags } from './tags.ts'

/** The limit for an account. */
export const TOPICS_MAX = 1000

const DEFAULT_ACTIONS = [
  ...['GetTopicAttributes', 'SetTopicAttributes', 'AddPermission', 'RemovePermission', 'DeleteTopic', 'Subscribe'],
  ...['ListSubscriptionsByTopic', 'Publish'],
]

/** Only requests of services have `SourceOwner`, so this lets the account's alarms and events publish, and gives users nothing. */
const defaultPolicy = (arn: string, account: string): string =>
  JSON.stringify({
    Version: '2008-10-17',
    Id: '__default_policy_ID',
    Statement: [
      {
        Sid: '__default_statement_ID',
        Effect: 'Allow',
        Principal: { AWS: '*' },
        Action: DEFAULT_ACTIONS.map((action) => `SNS:${action}`),
        Resource: arn,
        Condition: { StringEquals: { 'AWS:SourceOwner': account } },
      },
    ],
  })

/** @returns the new key of a topic, if the changes name a KMS key */
async function keyFor(context: RequestContext, arn: string, changes: Attributes): Promise<TopicKey | undefined> {
  const { KmsMasterKeyId: reference } = changes
  if (!reference) return undefined
  await authorizeServiceKey(context, {
    service: 'sns',
    reference,
    action: 'GenerateDataKey',
    encryptionContext: topicKeyContext(arn),
  })
  return createTopicKey(context.plane.security.dataKeys, reference, arn)
}

function changedTopic({ plane }: RequestContext, topic: Topic, changes: Attributes, key: TopicKey | undefined): Topic {
  const { Policy = topic.attributes.Policy } = changes
  try {
    return {
      ...topic,
      ...('Policy' in changes && { principalIds: new PrincipalDirectory(plane.database).idsIn(Policy, 'resource') }),
      ...('KmsMasterKeyId' in changes && { key }),
      attributes: { ...withChanges(topic.attributes, changes), Policy },
    }
  } catch (error) {
    throw error instanceof PolicyError ? invalidParameter('Policy', error.message) : error
  }
}

/** Returns an existing topic, unless the request asks for other attributes or tags. */
export const createTopic: SnsOperation<aws.CreateTopicInput, aws.CreateTopicResponse> = async (input, context) => {
  const { plane } = context
  const { Name: name = '' } = input
  const arn = topicArn(plane, name)
  const tags = parseTags(input.Tags)
  const keys = tags.length === 0 ? {} : requestedTagKeys(tags)
  authorize(context, { action: 'sns:CreateTopic', resource: arn, keys })
  if (tags.length > 0) authorize(context, { action: 'sns:TagResource', resource: arn, keys })
  const changes = parseTopicAttributes(input.Attributes ?? {})
  if (!TOPIC_NAME.test(name))
    throw invalidParameter('Name', 'it must have 1 to 256 letters, digits, hyphens and underscores')
  if (input.DataProtectionPolicy) throw invalidCombination('DataProtectionPolicy is not supported in this region.')
  const key = await keyFor(context, arn, changes)
  plane.transaction(() => {
    const { database } = plane
    const existing = findTopic(database, name)
    if (existing !== undefined) {
      const hasOtherTags = tags.length > 0 && !isDeepStrictEqual(toTagMap(tags), toTagMap(tagsOf(database, arn)))
      if (hasOtherTags || wouldChange(existing.attributes, changes))
        throw invalidParameter('Attributes', 'the topic already exists with different attributes or tags')
      return
    }
    if (topicNames(database).length >= TOPICS_MAX)
      throw new ApiError('TopicLimitExceeded', 403, `An account can have ${TOPICS_MAX} topics.`)
    const plain = { name, attributes: { Policy: defaultPolicy(arn, plane.account) }, principalIds: {} }
    putTopic(database, changedTopic(context, plain, changes, key))
    replaceTags(database, arn, tags)
  })
  return { TopicArn: arn }
}

export const setTopicAttributes: SnsOperation<aws.SetTopicAttributesInput> = async (input, context) => {
  const { TopicArn, AttributeName = '', AttributeValue = '' } = input
  const find = () => topicNamed(context, 'SetTopicAttributes', TopicArn)
  const { arn } = find()
  const changes = parseTopicAttributes({ [AttributeName]: AttributeValue })
  const key = await keyFor(context, arn, changes)
  const { plane } = context
  plane.transaction(() => putTopic(plane.database, changedTopic(context, find().topic, changes, key)))
}

export const getTopicAttributes: SnsOperation<aws.GetTopicAttributesInput, aws.GetTopicAttributesResponse> = (
  input,
  context,
) => {
  const { owner, arn, topic } = topicNamed(context, 'GetTopicAttributes', input.TopicArn)
  const all = subscriptionsOf(owner.database, topic.name)
  const pending = all.filter(({ state }) => state === 'pending').length
  return {
    Attributes: {
      DisplayName: '',
      ...topic.attributes,
      Policy: new PrincipalDirectory(owner.database).showPolicy(topic.attributes.Policy, topic.principalIds),
      TopicArn: arn,
      Owner: owner.account,
      SubscriptionsConfirmed: `${all.length - pending}`,
      SubscriptionsPending: `${pending}`,
      SubscriptionsDeleted: '0',
    },
  }
}

export const listTopics: SnsOperation<aws.ListTopicsInput, aws.ListTopicsResponse> = (input, context) => {
  const { plane } = context
  authorize(context, { action: 'sns:ListTopics', resource: topicArn(plane, '*') })
  const { items, ...next } = pageOf(topicNames(plane.database), input, (name) => name)
  return { Topics: items.map((name) => ({ TopicArn: topicArn(plane, name) })), ...next }
}

/** Also ends its subscriptions. Succeeds if the topic does not exist, as on AWS. */
export const deleteTopic: SnsOperation<aws.DeleteTopicInput> = (input, context) => {
  const found = authorizeTopic(context, 'DeleteTopic', input.TopicArn)
  found?.owner.transaction(() => {
    removeTopic(found.owner.database, found.topic.name)
    replaceTags(found.owner.database, found.arn, [])
  })
}
