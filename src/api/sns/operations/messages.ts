/** The operation `Publish`. */
import type * as aws from '@aws-sdk/client-sns'
import type { MessageAttribute, MessageContent } from '../../../services/notifications/message-content.ts'
import { checkTopicKey, topicKeyContext } from '../../../services/notifications/message-encryption.ts'
import { BACKLOG_BYTES_MAX, backlogBytes } from '../../../services/notifications/message-queue.ts'
import { publishMessage } from '../../../services/notifications/publishing.ts'
import { PROTOCOLS } from '../../../services/notifications/topic-records.ts'
import { ApiError, invalidCombination } from '../../errors/api-error.ts'
import { authorizeServiceKey } from '../../kms/requests/key-access.ts'
import { invalidParameter, type SnsOperation, topicNamed } from '../requests/topic-access.ts'

/** AWS's limit for a message with its attributes. */
const MESSAGE_BYTES_MAX = 256 << 10
const ATTRIBUTES_MAX = 100

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function parseTexts({ Message: text = '', MessageStructure: structure }: aws.PublishInput): MessageContent['texts'] {
  if (text === '') throw invalidParameter('Message', 'it must not be empty')
  if (!structure) return { default: text }
  const given = (structure === 'json' ? parsed(text) : undefined) as
    | Readonly<Record<string, unknown>>
    | null
    | undefined
  if (typeof given?.default !== 'string')
    throw invalidParameter('MessageStructure', 'it must be json, and Message a JSON object with the string "default"')
  const texts = PROTOCOLS.flatMap((protocol) =>
    typeof given[protocol] === 'string' ? [[protocol, given[protocol]]] : [],
  )
  return { ...Object.fromEntries(texts), default: given.default }
}

function parseAttribute(name: string, given: aws.MessageAttributeValue): MessageAttribute {
  const { DataType: Type = '', StringValue = '', BinaryValue = new Uint8Array() } = given
  if (!/^[\w.-]{1,256}$/.test(name) || /^(?:aws|amazon)\./i.test(name))
    throw invalidParameter(
      'MessageAttributes',
      'names must have 1 to 256 letters, digits, _, - and ., and no prefix of AWS',
    )
  const kind = /^(String|Number|Binary)(?:\.[\w.-]{1,249})?$/.exec(Type)?.[1]
  const Value = kind === 'Binary' ? Buffer.from(BinaryValue).toString('base64') : StringValue
  const isValid =
    kind === 'Number' ? Number.isFinite(Number(Value)) : Type !== 'String.Array' || Array.isArray(parsed(Value))
  if (kind === undefined || Value === '' || !isValid)
    throw invalidParameter(
      'MessageAttributes',
      `${name} must have the DataType String, String.Array, Number or Binary, and such a value`,
    )
  return { Type, Value }
}

function parseContent(input: aws.PublishInput): MessageContent {
  const { Message = '', Subject: subject, MessageAttributes = {} } = input
  if (subject && !/^[^\p{Cc}\p{Zl}\p{Zp}]{1,100}$/u.test(subject))
    throw invalidParameter('Subject', 'it can have at most 100 characters, and no line breaks or control characters')
  const given = Object.entries(MessageAttributes)
  if (given.length > ATTRIBUTES_MAX)
    throw invalidParameter('MessageAttributes', `there can be at most ${ATTRIBUTES_MAX}`)
  const attributes = given.map(([name, value]) => [name, parseAttribute(name, value)] as const)
  const parts = [Message, ...attributes.flatMap(([name, { Type, Value }]) => [name, Type, Value])]
  if (Buffer.byteLength(parts.join('')) > MESSAGE_BYTES_MAX)
    throw invalidParameter('Message', `it can have at most ${MESSAGE_BYTES_MAX} bytes, with its attributes`)
  return {
    subject: subject || undefined,
    texts: parseTexts(input),
    attributes: attributes.length === 0 ? undefined : Object.fromEntries(attributes),
  }
}

export const publish: SnsOperation<aws.PublishInput, aws.PublishResponse> = async (input, context) => {
  if (input.PhoneNumber || input.MessageGroupId || input.MessageDeduplicationId)
    throw invalidCombination('PhoneNumber, MessageGroupId and MessageDeduplicationId are not supported in this region.')
  const find = () => topicNamed(context, 'Publish', input.TopicArn ?? input.TargetArn)
  const { owner, arn, topic } = find()
  const content = parseContent(input)
  if (topic.key !== undefined) {
    await authorizeServiceKey(context, {
      service: 'sns',
      reference: topic.key.kmsKey,
      action: 'GenerateDataKey',
      encryptionContext: topicKeyContext(arn),
    })
    await checkTopicKey(owner.security.dataKeys, topic.key, arn)
  }
  return owner.transaction(() => {
    // The backlog is trimmed to its limit several times a second. This bounds it in between.
    if (backlogBytes(owner.database) > 2 * BACKLOG_BYTES_MAX)
      throw new ApiError('Throttled', 429, 'Too many messages are waiting for delivery. Try again later.')
    return { MessageId: publishMessage(owner.database, find().topic, content, context.nowMs) }
  })
}
