/**
 * The parser of all requests that an engine or its proxy sends. A program that has taken over an engine can send anything, and
 * supervisor and region have more rights. So only values that were checked here are passed on, never the sender's object.
 */
import { fields, integer, invalidField, list, oneOf, record } from '../../system/text/json-fields.ts'
import { UserError } from '../../system/user-error.ts'
import { CRASHES, type RequestedFault } from './fault-request.ts'
import { SERVICES, type SqlRequest } from './sql-request.ts'

/** The longest arguments are the header of a CSV file: MySQL has up to 4,096 columns with names of 64 characters. */
export const REQUEST_BYTES_MAX = 512 << 10
/** Each report of an instance repeats its unanswered requests, and a line of a control socket has 4 MiB at most. */
const WAITING_BYTES_MAX = 1 << 20

/** Each engine's statements have limits of their own. These keep times within the range of timers. */
const FAULT_SECONDS_MAX = 24 * 86_400
const DELAY_MS_MAX = 3_600_000

/** A UUID in lower case. Files are named after it. */
const REQUEST_ID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/
const INSTANCE_NAME = /^[A-Za-z0-9-]{1,63}$/
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

export const isRequestId = (value: unknown): value is string => typeof value === 'string' && REQUEST_ID.test(value)

function matching(value: unknown, path: string, pattern: RegExp, expected: string): string {
  if (typeof value !== 'string' || !pattern.test(value)) invalidField(path, expected)
  return value
}

function amount(value: unknown, path: string, max: number): number {
  if (typeof value !== 'number' || !(value >= 0 && value <= max)) invalidField(path, `a number from 0 to ${max}`)
  return value
}

const FAULT_FIELDS = {
  crash: ['what'],
  'replica-failure': ['percent', 'seconds', 'replica'],
  'disk-failure': ['percent', 'seconds', 'index'],
  'disk-congestion': ['percent', 'seconds', 'index', 'msMin', 'msMax'],
} as const satisfies Record<RequestedFault['kind'], readonly string[]>

function parseFault(raw: unknown): RequestedFault {
  const kinds = Object.keys(FAULT_FIELDS) as RequestedFault['kind'][]
  const kind = oneOf(record(raw, 'fault').kind, 'fault.kind', kinds)
  const all = fields(raw, 'fault', ['kind', ...FAULT_FIELDS[kind]])
  if (kind === 'crash') return { kind, what: oneOf(all.what, 'fault.what', CRASHES) }
  const percent = amount(all.percent, 'fault.percent', 100)
  const seconds = amount(all.seconds, 'fault.seconds', FAULT_SECONDS_MAX)
  if (kind === 'replica-failure') {
    const replica =
      all.replica === null ? null : matching(all.replica, 'fault.replica', INSTANCE_NAME, 'the name of an instance')
    return { kind, percent, seconds, replica }
  }
  const index = integer(all.index, 'fault.index')
  if (kind === 'disk-failure') return { kind, percent, seconds, index }
  const msMax = amount(all.msMax, 'fault.msMax', DELAY_MS_MAX)
  return { kind, percent, seconds, index, msMin: amount(all.msMin, 'fault.msMin', msMax), msMax }
}

/** @throws SystemError `InvalidField` */
export function parseSqlRequest(raw: unknown): SqlRequest {
  const isFault = Object.hasOwn(record(raw, 'request'), 'fault')
  const all = fields(raw, 'request', ['id', 'untilMs', isFault ? 'fault' : 'call'])
  const id = matching(all.id, 'request.id', REQUEST_ID, 'a UUID')
  const untilMs = integer(all.untilMs, 'request.untilMs')
  if (isFault) return { id, untilMs, fault: parseFault(all.fault) }
  const call = fields(all.call, 'call', ['service', 'arguments'])
  const encoded = matching(call.arguments, 'call.arguments', BASE64, 'base64')
  if (encoded.length > REQUEST_BYTES_MAX) invalidField('call.arguments', `at most ${REQUEST_BYTES_MAX} bytes`)
  return { id, untilMs, call: { service: oneOf(call.service, 'call.service', SERVICES), arguments: encoded } }
}

/** Returns the valid requests of an instance's report. Supervisors of earlier versions pass on whatever their engine sends. */
export function validSqlRequests(raw: unknown): readonly SqlRequest[] {
  const valid = (each: unknown): SqlRequest[] => {
    try {
      return [parseSqlRequest(each)]
    } catch {
      return []
    }
  }
  return Array.isArray(raw) ? list(raw, 'requests', valid).flat() : []
}

/** @throws UserError if the requests that wait for an answer leave no room for this one */
export function checkRoomFor(request: SqlRequest, waiting: readonly SqlRequest[]): void {
  if (JSON.stringify([...waiting, request]).length > WAITING_BYTES_MAX)
    throw new UserError('too many requests of this instance wait for the region: try again later')
}
