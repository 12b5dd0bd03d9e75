/** Checks the values of a request, and converts its parameters. Pure. */
import type { BatchExecuteStatementRequest, ExecuteStatementRequest, SqlParameter } from '@aws-sdk/client-rds-data'
import type { Parameter, TextType } from '../../../engine/interface/user-session.ts'
import { invalidValue } from '../../errors/api-error.ts'
import { BOUND_BYTES_MAX, CHARS_MAX, ROWS_MAX, STATEMENT_ID_CHARS_MAX } from './limits.ts'
import type { CallTarget } from './messages.ts'

/** The members that Borealis adds (`../added-shapes.ts`). */
export interface StatementOptions {
  readonly statementId?: string
  readonly maxRows?: number
  readonly asOf?: Date
  readonly valuesAsText?: boolean
}

/** The members of all operations. Each has only those of its own shape. */
export type CallInput = Partial<ExecuteStatementRequest & BatchExecuteStatementRequest> & {
  readonly borealis?: StatementOptions
}

export type NamedParameters = ReadonlyMap<string, Parameter>

const violation = (member: string, constraint: string): Error =>
  invalidValue(
    `1 validation error detected: Value at '${member}' failed to satisfy constraint: Member must ${constraint}`,
  )

function checkChoice(member: string, value: string | undefined, choices: readonly string[]): void {
  if (value !== undefined && !choices.includes(value))
    throw violation(member, `satisfy enum value set: [${choices.join(', ')}]`)
}

function checkOptions({ statementId, maxRows, asOf }: StatementOptions, transactionId: string | undefined): void {
  if (statementId !== undefined && statementId.length > STATEMENT_ID_CHARS_MAX)
    throw violation('borealis.statementId', `have length less than or equal to ${STATEMENT_ID_CHARS_MAX}`)
  if (maxRows !== undefined && !(Number.isInteger(maxRows) && maxRows >= 1 && maxRows <= ROWS_MAX))
    throw violation('borealis.maxRows', `be an integer from 1 to ${ROWS_MAX}`)
  if (asOf !== undefined && transactionId) throw invalidValue('A statement with asOf cannot be part of a transaction.')
}

/** @returns the members by which the region decides @throws ApiError */
export function checkInput(input: CallInput): CallTarget {
  for (const [member, charsMax] of Object.entries(CHARS_MAX)) {
    const text = input[member as keyof typeof CHARS_MAX] ?? ''
    if (text.length > charsMax) throw violation(member, `have length less than or equal to ${charsMax}`)
    // PostgreSQL's protocol ends strings with it.
    if (text.includes('\0')) throw violation(member, 'not contain the character NUL')
  }
  const { resourceArn = '', secretArn = '', transactionId, resultSetOptions: options, borealis = {} } = input
  if (input.schema) throw invalidValue("The schema parameter isn't supported")
  if (input.sql?.trim() === '') throw violation('sql', 'not be empty')
  checkChoice('formatRecordsAs', input.formatRecordsAs, ['NONE', 'JSON'])
  checkChoice('resultSetOptions.decimalReturnType', options?.decimalReturnType, ['STRING', 'DOUBLE_OR_LONG'])
  checkChoice('resultSetOptions.longReturnType', options?.longReturnType, ['STRING', 'LONG'])
  checkOptions(borealis, transactionId)
  const { statementId, asOf } = borealis
  // As on AWS, an empty id means no transaction.
  return { resourceArn, secretArn, transactionId: transactionId || undefined, statementId, asOf }
}

const DATE = String.raw`\d{4}-\d\d?-\d\d?`
const TIME = String.raw`\d\d?:\d\d:\d\d(?:\.\d{1,9})?`

/** Engines accept more, but they would silently drop the zone of a time. They check JSON themselves. */
const HINTS: Readonly<Record<string, readonly [type: TextType, pattern: RegExp, format: string]>> = {
  JSON: ['json', /^/, 'JSON'],
  UUID: ['uuid', /^[\da-f]{8}(?:-?[\da-f]{4}){3}-?[\da-f]{12}$/i, 'XXXXXXXX-XXXX-XXXX-XXXX-XXXXXXXXXXXX'],
  TIMESTAMP: ['timestamp', new RegExp(`^${DATE} ${TIME}$`), 'YYYY-MM-DD HH:MM:SS[.FFF]'],
  DATE: ['date', new RegExp(`^${DATE}$`), 'YYYY-MM-DD'],
  TIME: ['time', new RegExp(`^${TIME}$`), 'HH:MM:SS[.FFF]'],
  DECIMAL: ['decimal', /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i, 'a decimal number'],
}

const NAME_CHARS_SHOWN = 64

function longParameter(name: string, value: number | bigint): Parameter {
  const isInteger = typeof value === 'bigint' || Number.isInteger(value)
  if (!isInteger || BigInt.asIntN(64, BigInt(value)) !== BigInt(value))
    throw invalidValue(`The longValue of the parameter ${name} must be an integer of 64 bits.`)
  return { type: 'long', value: `${BigInt(value)}` }
}

function stringParameter(name: string, value: string, hint: string | undefined): Parameter {
  if (!value.isWellFormed()) throw invalidValue(`The stringValue of the parameter ${name} is not valid Unicode.`)
  const [type, pattern, format] = HINTS[hint ?? ''] ?? ['string']
  if (pattern?.test(value) === false)
    throw invalidValue(`Cannot parse the ${hint} parameter ${name}. The accepted format is ${format}.`)
  return { type, value }
}

/** Hints only apply to strings. */
function toParameter(name: string, { value = { isNull: false }, typeHint }: SqlParameter): Parameter {
  checkChoice('typeHint', typeHint, Object.keys(HINTS))
  if (value.arrayValue !== undefined) throw invalidValue('Array parameters are not supported')
  const members = Object.keys(value).filter((member) => member !== 'isNull' || value.isNull)
  if (members.length !== 1) throw invalidValue(`The value of the parameter ${name} must have exactly one member.`)
  const { booleanValue, longValue, doubleValue, stringValue, blobValue } = value
  if (stringValue !== undefined) return stringParameter(name, stringValue, typeHint)
  if (longValue !== undefined) return longParameter(name, longValue)
  if (booleanValue !== undefined) return { type: 'boolean', value: booleanValue }
  if (blobValue !== undefined) return { type: 'blob', value: Buffer.from(blobValue) }
  if (doubleValue === undefined) return { type: 'null' }
  if (!Number.isFinite(Number(doubleValue))) throw invalidValue('NaN and Infinity values are not supported')
  return { type: 'double', value: Object.is(doubleValue, -0) ? '-0' : `${doubleValue}` }
}

/** Shared, as an empty map takes 60 times the memory of `[],` in a request. */
const NO_PARAMETERS: NamedParameters = new Map()

/** @throws ApiError */
export function readParameters(given: readonly SqlParameter[]): NamedParameters {
  if (given.length === 0) return NO_PARAMETERS
  const parameters = new Map<string, Parameter>()
  for (const parameter of given) {
    const { name } = parameter
    if (!name) throw invalidValue('Each parameter must have a name.')
    const shown = name.slice(0, NAME_CHARS_SHOWN)
    if (parameters.has(name)) throw invalidValue(`The parameter ${shown} is given twice.`)
    parameters.set(name, toParameter(shown, parameter))
  }
  return parameters
}

const bytesOf = (parameter: Parameter): number =>
  parameter.type === 'null' || parameter.type === 'boolean' ? 1 : Buffer.byteLength(parameter.value)

/** @param uses the number of placeholders for each name */
function checkSet(uses: ReadonlyMap<string, number>, set: NamedParameters): void {
  let bytes = 0
  for (const [name, count] of uses) {
    const parameter = set.get(name)
    if (parameter === undefined) throw invalidValue(`Cannot find parameter: ${name}`)
    bytes += count * bytesOf(parameter)
  }
  if (bytes > BOUND_BYTES_MAX)
    throw invalidValue(`The values of all placeholders of a statement must have at most ${BOUND_BYTES_MAX} bytes.`)
}

/**
 * Checks all sets, and orders each when it is read: placeholders times sets can be billions.
 * @param names those of a statement's placeholders @throws ApiError
 */
export function bindSets(names: readonly string[], sets: readonly NamedParameters[]): Iterable<Parameter[]> {
  const uses = new Map<string, number>()
  for (const name of names) uses.set(name, (uses.get(name) ?? 0) + 1)
  for (const set of sets) checkSet(uses, set)
  return sets.values().map((set) => names.map((name) => set.get(name)!))
}
