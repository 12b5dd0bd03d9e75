/**
 * Delivers the queue of one subscription, one message at a time. A message leaves the queue only after its endpoint has accepted
 * it, so a restart or a change of manager can repeat the last message, but cannot skip or reorder any.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { backoffMs } from '../../ipc/backoff.ts'
import type { AccountDatabase } from '../../records/database/account-database.ts'
import type { ArnScope } from '../../records/names/arn.ts'
import { KeyError } from '../../records/sealing/key-error.ts'
import type { DataKeys } from '../../services/keys/data-keys.ts'
import { type DeliveryPolicy, deliveryPolicy } from '../../services/notifications/delivery-policy.ts'
import { decryptContent } from '../../services/notifications/message-encryption.ts'
import { dequeue, firstMessage, type Message } from '../../services/notifications/message-queue.ts'
import type { NotificationSettings } from '../../services/notifications/notification-settings.ts'
import { signingKey } from '../../services/notifications/signing-key.ts'
import {
  findSubscription,
  findTopic,
  fullEndpoint,
  putSubscription,
  type Subscription,
  subscriptionArn,
  type Topic,
  topicArn,
} from '../../services/notifications/topic-records.ts'
import type { Barrier } from '../../system/barrier.ts'
import { messageOf } from '../../system/user-error.ts'
import { RejectedMessage } from './rejected-message.ts'

const RETRY_MS_MIN = 250
/** An endpoint that is back gets its messages after this time at the latest. */
const RETRY_MS_MAX = 30_000
/** A message on which its receiver always fails holds up the queue for this time. */
const EXPIRY_MS = 86_400_000
/** Sixteen failures take five minutes. A region that was down for days must not discard its backlog at the first failure. */
const EXPIRY_FAILURES_MIN = 16
/** Endpoints choose parts of an error's text. */
const ERROR_CHARS_MAX = 300

/** Returns whether a message without a delivery policy is given up. */
export const isExpired = (failures: number, ageMs: number): boolean =>
  failures >= EXPIRY_FAILURES_MIN && ageMs > EXPIRY_MS

export interface QueueAccount extends ArnScope {
  readonly database: AccountDatabase
  transaction<T>(body: () => T): T
}

export interface QueueWorkerOptions {
  readonly account: QueueAccount
  readonly dataKeys: DataKeys
  /** The id of the subscription. */
  readonly id: string
  readonly settings: NotificationSettings
  readonly apiUrl: string
  readonly barrier: Barrier | undefined
  readonly stopped: AbortSignal
  readonly say: (line: string) => void
}

interface Head {
  readonly topic: Topic
  readonly subscription: Subscription
  readonly message: Message
  readonly policy: DeliveryPolicy
}

export class QueueWorker {
  readonly #options: QueueWorkerOptions
  /** Failures since the last success. */
  #failures = 0
  /** The message that has failed last, and its retries by the delivery policy. */
  #retried = { id: '', count: 0 }

  constructor(options: QueueWorkerOptions) {
    this.#options = options
  }

  /** Resolves when the queue is empty, or the region stops. */
  async run(): Promise<void> {
    for (let head = this.#head(); head !== undefined; head = this.#head()) {
      const pauseMs = Math.max(await this.#attempt(head), head.policy.intervalMs ?? 0)
      if (pauseMs > 0) await this.#pause(pauseMs)
    }
  }

  #pause(ms: number): Promise<void> {
    return pause(ms, undefined, { signal: this.#options.stopped }).catch(() => {})
  }

  #head(): Head | undefined {
    const { account, id, stopped } = this.#options
    const subscription = stopped.aborted ? undefined : findSubscription(account.database, id)
    const topic = subscription && findTopic(account.database, subscription.topic)
    const message = topic && firstMessage(account.database, id)
    if (subscription === undefined || topic === undefined || message === undefined) return undefined
    const isHttp = subscription.protocol.startsWith('http')
    const policy = isHttp ? deliveryPolicy(topic.attributes.DeliveryPolicy, subscription.attributes.DeliveryPolicy) : {}
    return { topic, subscription, message, policy }
  }

  /** @returns the pause before the next attempt */
  async #attempt(head: Head): Promise<number> {
    const { account, stopped, say } = this.#options
    const { subscription, message } = head
    const arn = subscriptionArn(account, subscription)
    try {
      await this.#send(head)
    } catch (error) {
      if (stopped.aborted) return 0
      const problem = (messageOf(error) || `${(error as NodeJS.ErrnoException).code}`).slice(0, ERROR_CHARS_MAX)
      const pauseMs = this.#retryMs(head, error)
      if (pauseMs === undefined) say(`${arn}: message ${message.id} was discarded: ${problem}`)
      else if (subscription.lastError === undefined) say(`${arn}: delivery failed, and is retried: ${problem}`)
      await this.#record(problem, pauseMs === undefined ? message : undefined)
      return pauseMs ?? 0
    }
    this.#failures = 0
    if (subscription.lastError !== undefined) say(`${arn}: delivery works again`)
    await this.#record(undefined, message)
    return 0
  }

  async #send({ topic, subscription, message, policy }: Head): Promise<void> {
    const { account: scope, dataKeys, settings, apiUrl, barrier, stopped } = this.#options
    const { connection } = scope.database
    const { id, atMs, body } = message
    const content =
      body.is === 'encrypted'
        ? await decryptContent(dataKeys, body.content, topicArn(scope, topic.name))
        : body.is === 'plain'
          ? body.content
          : undefined
    const { sendToEndpoint } = await import('./endpoints.ts')
    // The next manager must know this message, and that the one before it was delivered.
    await barrier?.()
    stopped.throwIfAborted()
    const endpoint = fullEndpoint(connection, subscription)
    const delivery = { scope, topic, subscription, id, atMs, content, apiUrl, signer: signingKey(connection) }
    await sendToEndpoint(delivery, { settings, endpoint, contentType: policy.contentType, stopped })
  }

  /** Counts a failure. @returns undefined if the message is not retried */
  #retryMs({ message, policy }: Head, error: unknown): number | undefined {
    this.#failures++
    if (error instanceof RejectedMessage) return undefined
    // A delivery policy counts only the failures of the endpoint.
    if (policy.pausesMs !== undefined && !(error instanceof KeyError)) {
      if (this.#retried.id !== message.id) this.#retried = { id: message.id, count: 0 }
      return policy.pausesMs[this.#retried.count++]
    }
    return isExpired(this.#failures, Date.now() - message.atMs)
      ? undefined
      : backoffMs(this.#failures, RETRY_MS_MIN, RETRY_MS_MAX)
  }

  /** Stores the outcome of an attempt. While the disk is full it waits, instead of sending the same message again. */
  async #record(lastError: string | undefined, finished: Message | undefined): Promise<void> {
    const { account, id, stopped, say } = this.#options
    const { database } = account
    for (let failures = 1; ; failures++) {
      try {
        return account.transaction(() => {
          if (finished !== undefined) dequeue(database, id, finished.id)
          const present = findSubscription(database, id)
          if (present !== undefined && present.lastError !== lastError)
            putSubscription(database, { ...present, lastError })
        })
      } catch (error) {
        if (stopped.aborted) return
        if (failures === 1) say(`a delivery cannot be recorded: ${messageOf(error)}`)
        await this.#pause(backoffMs(failures, RETRY_MS_MIN, RETRY_MS_MAX))
      }
    }
  }
}
