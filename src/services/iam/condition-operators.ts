/** The operators of conditions in policies. Pure. */
import { BlockList, isIP, isIPv6 } from 'node:net'
import { matchesArn, matchesPattern, patternOf, type RequestContext } from './policy-matching.ts'

/** @param wanted a value in the policy @param value of the request */
type Comparison = (wanted: string, value: string, variables: RequestContext | null) => boolean

const numbers =
  (compare: (value: number, wanted: number) => boolean): Comparison =>
  (wanted, value) =>
    wanted.trim() !== '' && value.trim() !== '' && compare(Number(value), Number(wanted))

/** ISO 8601, or seconds since 1970. */
const timeOf = (text: string): number => (/^\d+(\.\d+)?$/.test(text) ? Number(text) * 1000 : Date.parse(text))

const dates =
  (compare: (value: number, wanted: number) => boolean): Comparison =>
  (wanted, value) =>
    compare(timeOf(value), timeOf(wanted))

const equals: Comparison = (wanted, value, variables) => patternOf(wanted, variables, false) === value
const equalsIgnoringCase: Comparison = (wanted, value, variables) =>
  patternOf(wanted, variables, false)?.toLowerCase() === value.toLowerCase()
const like: Comparison = (wanted, value, variables) => matchesPattern(patternOf(wanted, variables), value)
const arnLike: Comparison = (wanted, value, variables) => matchesArn(patternOf(wanted, variables), value)

/** @param wanted an address or a range, such as `203.0.113.0/24` */
const isInRange: Comparison = (wanted, value) => {
  const [address = '', bits] = wanted.split('/')
  if (isIP(address) === 0 || isIP(value) === 0) return false
  const type = isIPv6(address) ? 'ipv6' : 'ipv4'
  const prefix = Number(bits ?? (type === 'ipv6' ? 128 : 32))
  if (!(prefix >= 0 && prefix <= (type === 'ipv6' ? 128 : 32))) return false
  const range = new BlockList()
  range.addSubnet(address, prefix, type)
  return range.check(value, isIPv6(value) ? 'ipv6' : 'ipv4')
}

const isEqual = (a: number, b: number): boolean => a === b

/** Comparisons by name. Those with `Not` in the name are the opposite of another one. */
const COMPARISONS: Readonly<Record<string, Comparison>> = {
  StringEquals: equals,
  StringEqualsIgnoreCase: equalsIgnoringCase,
  StringLike: like,
  NumericEquals: numbers(isEqual),
  NumericLessThan: numbers((value, wanted) => value < wanted),
  NumericLessThanEquals: numbers((value, wanted) => value <= wanted),
  NumericGreaterThan: numbers((value, wanted) => value > wanted),
  NumericGreaterThanEquals: numbers((value, wanted) => value >= wanted),
  DateEquals: dates(isEqual),
  DateLessThan: dates((value, wanted) => value < wanted),
  DateLessThanEquals: dates((value, wanted) => value <= wanted),
  DateGreaterThan: dates((value, wanted) => value > wanted),
  DateGreaterThanEquals: dates((value, wanted) => value >= wanted),
  Bool: equalsIgnoringCase,
  BinaryEquals: equals,
  IpAddress: isInRange,
  ArnEquals: arnLike,
  ArnLike: arnLike,
}

const OPPOSITES: Readonly<Record<string, string>> = {
  StringNotEquals: 'StringEquals',
  StringNotEqualsIgnoreCase: 'StringEqualsIgnoreCase',
  StringNotLike: 'StringLike',
  NumericNotEquals: 'NumericEquals',
  DateNotEquals: 'DateEquals',
  NotIpAddress: 'IpAddress',
  ArnNotEquals: 'ArnEquals',
  ArnNotLike: 'ArnLike',
}

const NULL = 'Null'

export const CONDITION_OPERATORS: ReadonlySet<string> = new Set([
  ...Object.keys(COMPARISONS),
  ...Object.keys(OPPOSITES),
  NULL,
])

interface Operator {
  readonly name: string
  readonly set: 'ForAllValues' | 'ForAnyValue' | null
  readonly ifExists: boolean
}

export function parseOperator(text: string): Operator {
  const [, set, name = '', ifExists] = /^(?:(ForAllValues|ForAnyValue):)?(\w+?)(IfExists)?$/.exec(text) ?? []
  return { name, set: (set as Operator['set']) ?? null, ifExists: ifExists !== undefined }
}

export const isNegated = (operator: string): boolean => Object.hasOwn(OPPOSITES, parseOperator(operator).name)

/**
 * @param wanted the values in the policy, one of which must match; for an opposite, none
 * @param spellingsOf returns the texts that stand for a given value
 */
export function holds(
  operator: string,
  wanted: readonly string[],
  given: readonly string[] | undefined,
  variables: RequestContext | null,
  spellingsOf: (value: string) => readonly string[],
): boolean {
  const { name, set, ifExists } = parseOperator(operator)
  const isMissing = given === undefined || given.length === 0
  if (name === NULL) return wanted.some((each) => (each.toLowerCase() === 'true') === isMissing)
  const positive = OPPOSITES[name]
  const compare = COMPARISONS[positive ?? name]
  if (compare === undefined) return false
  if (isMissing) return ifExists || set === 'ForAllValues' || (set === null && positive !== undefined)
  const matches = (value: string): boolean =>
    spellingsOf(value).some((text) => wanted.some((each) => compare(each, text, variables))) ===
    (positive === undefined)
  // Without a set operator, a key has one value. If it has more, an opposite must hold for all of them.
  return set === 'ForAllValues' || (set === null && positive !== undefined) ? given.every(matches) : given.some(matches)
}
