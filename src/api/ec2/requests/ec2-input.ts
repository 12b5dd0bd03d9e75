/** Reads and checks the parameters of EC2's requests. */

import type { Tag } from '../../../records/resources/tags.ts'
import { type AddressFamily, cidrProblem } from '../../../system/network/address-ranges.ts'
import { checkTags } from '../../calls/tag-rules.ts'
import { invalidValue, refuse } from '../../errors/api-error.ts'
import { type FormNode, formValue } from '../../query/form.ts'
import { isNode } from './ec2-protocol.ts'

export const PORT_MAX = 65_535

/** @param name may have parts: `PortRange.From` @returns undefined also for an empty text */
export function optionalValue(input: FormNode, name: string): string | undefined {
  const [first = '', ...rest] = name.split('.')
  const found = input.get(first)
  if (rest.length > 0) return isNode(found) ? optionalValue(found, rest.join('.')) : undefined
  return formValue(input, first) || undefined
}

/** @throws ApiError `MissingParameter` */
export function needValue(input: FormNode, name: string): string {
  const value = optionalValue(input, name)
  if (value === undefined) refuse('MissingParameter', `The request must contain the parameter ${name}`)
  return value
}

export function choiceOf<T extends string>(input: FormNode, name: string, choices: readonly T[]): T | undefined {
  const given = optionalValue(input, name)
  const choice = choices.find((each) => each.toLowerCase() === given?.toLowerCase())
  if (given !== undefined && choice === undefined)
    throw invalidValue(`Value (${given}) for parameter ${name} is invalid. Use one of ${choices.join(', ')}`)
  return choice
}

export function flagOf(input: FormNode, name: string): boolean | undefined {
  const given = choiceOf(input, name, ['true', 'false'])
  return given === undefined ? undefined : given === 'true'
}

export function needInteger(input: FormNode, name: string, least: number, most: number): number {
  const given = needValue(input, name)
  const value = /^-?\d+$/.test(given) ? Number(given) : Number.NaN
  if (value >= least && value <= most) return value
  throw invalidValue(`Value (${given}) for parameter ${name} is invalid. It must be between ${least} and ${most}`)
}

export function checkRange(family: AddressFamily, cidr: string): string {
  const problem = cidrProblem(family, cidr)
  if (problem !== undefined) throw invalidValue(problem)
  return cidr
}

/** @returns the range in exactly one of two parameters */
export function eitherRange(input: FormNode, ipv4: string, ipv6: string): string {
  const other = optionalValue(input, ipv6)
  if (other === undefined) return checkRange('ipv4', needValue(input, ipv4))
  if (optionalValue(input, ipv4) !== undefined)
    refuse('InvalidParameterCombination', `The parameters ${ipv4} and ${ipv6} cannot both be specified`)
  return checkRange('ipv6', other)
}

const asksForSomething = (value: FormNode | string | undefined): boolean =>
  isNode(value) ? [...value.values()].some(asksForSomething) : !['', 'false', '0'].includes(value ?? '')

/** Refuses parameters for features that a region lacks. @param instead what it has */
export function refuseParameters(input: FormNode, names: readonly string[], instead: string): void {
  const given = names.filter((name) => asksForSomething(input.get(name)))
  if (given.length > 0) refuse('UnsupportedOperation', `This region does not support ${given.join(', ')}: ${instead}`)
}

export function parseTags(nodes: readonly FormNode[]): Tag[] {
  const tags = nodes.map((node) => ({ key: formValue(node, 'Key') ?? '', value: formValue(node, 'Value') ?? '' }))
  return checkTags(tags, ({ message }) => refuse('InvalidParameterValue', message))
}
