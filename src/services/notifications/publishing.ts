/** Publishes messages to topics. Call these functions in a transaction; `jobs/notifications` delivers what they have queued. */
import { randomUUID } from 'node:crypto'
import { AccountDatabase } from '../../records/database/account-database.ts'
import { localAccountIds } from '../../records/regions/paired-regions.ts'
import { allowsService, type ServiceCaller } from '../iam/service-principals.ts'
import { filterFor } from './filter-policy.ts'
import type { MessageContent } from './message-content.ts'
import { encryptContent } from './message-encryption.ts'
import { enqueue, type MessageBody } from './message-queue.ts'
import { findTopic, parseTopicArn, subscriptionsOf, type Topic } from './topic-records.ts'

/** @param database of the topic's account @returns the id of the message */
export function publishMessage(
  database: AccountDatabase,
  topic: Topic,
  content: MessageContent,
  nowMs: number,
): string {
  const passes = filterFor(content)
  const receivers = subscriptionsOf(database, topic.name)
    .filter(({ state, attributes, protocol }) => state !== 'pending' && passes(attributes, protocol))
    .map(({ id }) => id)
  const body: MessageBody = topic.key
    ? { is: 'encrypted', content: encryptContent(topic.key, content) }
    : { is: 'plain', content }
  const id = randomUUID()
  enqueue(database, { id, atMs: nowMs, body }, receivers)
  return id
}

/** The names are the statuses of RDS's event subscriptions. */
export type TopicProblem = 'topic-not-exist' | 'no-permission'

export interface OpenTopic {
  readonly database: AccountDatabase
  readonly topic: Topic
}

/**
 * Finds the topic to which a service publishes for an account. A missing topic of another account looks like a closed one.
 * @param own the rows of that account
 * @param arn a topic of this region
 */
export function topicForService(
  own: AccountDatabase,
  arn: string,
  caller: Omit<ServiceCaller, 'account'>,
): OpenTopic | TopicProblem {
  const { account = '', name = '' } = parseTopicArn(arn) ?? {}
  const database = new AccountDatabase(own.connection, account)
  const topic = findTopic(database, name)
  if (topic === undefined) return account === own.account ? 'topic-not-exist' : 'no-permission'
  const service = { ...caller, account: own.account }
  const ids = localAccountIds(own.connection, own.account)
  const isAllowed = allowsService(topic.attributes.Policy, service, 'sns:Publish', arn, ids)
  return isAllowed ? { database, topic } : 'no-permission'
}
