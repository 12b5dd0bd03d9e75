/**
 * A log of all API calls whose sender is known, in the format of AWS CloudTrail's events: one JSON object in each line. Values that
 * AWS's schemas mark as sensitive are masked.
 */
import { randomUUID } from 'node:crypto'
import { ApiError } from '../errors/api-error.ts'
import type { Shape, Structure } from '../query/shapes.ts'
import type { ApiCall, RequestContext } from './service.ts'

const MASK = '****'
const READ_ONLY =
  /^(?:BatchGet|Decode|Decrypt|Describe|Download|Encrypt|Filter|Generate|Get|List|ReEncrypt|Simulate|Verify)/

/** CloudTrail's limit. It keeps callers without permissions from pushing other calls out of the log quickly. */
const PARAMETER_CHARS_MAX = 100_000
/** Some messages quote a parameter. */
const MESSAGE_CHARS_MAX = 4096

/** CloudTrail's spelling of parameter names: `DBClusterIdentifier` is `dBClusterIdentifier`. */
const eventName = (member: string): string => member.charAt(0).toLowerCase() + member.slice(1)

/** Masks the password of a URL, as SNS does, or a user name without one, which is an API token. Other texts remain. */
export const maskUrlPassword = (text: string): string =>
  text.replace(/^(https?:\/\/)([^/?#]+)@/i, (_, scheme: string, login: string) => {
    const [user = ''] = /^[^:]*:(?=.)/s.exec(login) ?? []
    return `${scheme}${user}${MASK}@`
  })

/** Confidential members that SNS's schemas do not mark, by their structure. */
const UNMARKED: Readonly<Record<string, readonly string[]>> = {
  ConfirmSubscriptionInput: ['Token'],
  PublishInput: ['Message', 'Subject', 'MessageAttributes'],
}

function maskMembers(structure: Structure, input: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const unmarked = UNMARKED[structure.name] ?? []
  const given = structure.members.filter(({ name }) => input[name] !== undefined)
  return Object.fromEntries(
    given.map(({ name, shape, sensitive }) => [
      eventName(name),
      sensitive || unmarked.includes(name) ? MASK : maskValue(shape, input[name]),
    ]),
  )
}

function maskValue(shape: Shape, value: unknown): unknown {
  if (shape.kind === 'structure') return maskMembers(shape, value as Readonly<Record<string, unknown>>)
  if (shape.kind === 'list') return (value as readonly unknown[]).map((item) => maskValue(shape.item, item))
  if (typeof value === 'string') return maskUrlPassword(value)
  // A request for data, not a description of it.
  return value instanceof Uint8Array ? `${value.length} bytes` : value
}

function identityOf({ caller: { accessKey, identity } }: RequestContext): object {
  const { of, principal, userId, record } = identity
  const type = { root: 'Root', user: 'IAMUser', role: 'AssumedRole' }[of]
  return {
    type,
    principalId: userId,
    arn: principal.arn,
    accountId: principal.account,
    accessKeyId: accessKey,
    userName: of === 'user' ? record?.name : undefined,
  }
}

/** @param error why the call failed */
export function describeCall(context: RequestContext, { shape, input }: ApiCall, error?: unknown): string {
  const { caller, plane, nowMs, origin, requestId } = context
  const failure =
    error instanceof ApiError ? error : new ApiError('InternalFailure', 500, 'An internal error has occurred.')
  const parameters = maskMembers(shape.input, input)
  return JSON.stringify({
    eventVersion: '1.11',
    eventTime: new Date(nowMs).toISOString(),
    eventSource: `${caller.service}.amazonaws.com`,
    eventName: shape.name,
    userIdentity: identityOf(context),
    awsRegion: plane.region,
    sourceIPAddress: origin.address,
    userAgent: origin.userAgent,
    ...(error !== undefined && { errorCode: failure.code, errorMessage: failure.message.slice(0, MESSAGE_CHARS_MAX) }),
    requestParameters: JSON.stringify(parameters).length > PARAMETER_CHARS_MAX ? null : parameters,
    ...(origin.forwardedBy !== undefined && { additionalEventData: { forwardedBy: origin.forwardedBy } }),
    requestID: requestId,
    eventID: randomUUID(),
    readOnly: READ_ONLY.test(shape.name),
    eventType: 'AwsApiCall',
    managementEvent: true,
    recipientAccountId: plane.account,
    eventCategory: 'Management',
  })
}
