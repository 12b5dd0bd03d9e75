/** EC2's `Describe` operations: ids, filters and pages. */

import type { NetworkKind, NetworkResources } from '../../../records/network/network-resources.ts'
import { matchesPattern, patternOf } from '../../../services/iam/policy-matching.ts'
import { pager } from '../../calls/pages.ts'
import { invalidValue, refuse } from '../../errors/api-error.ts'
import type { FormNode } from '../../query/form.ts'
import type { Ec2Call, Ec2Operation } from './ec2-call.ts'
import { needInteger, needValue, optionalValue } from './ec2-input.ts'
import { nodesOf, type Output, textsOf, type Value } from './ec2-protocol.ts'

type FilterValue = string | number | boolean | null | undefined

/** The values that each filter compares, by its name. */
export type Filters<T> = Readonly<Record<string, (item: T) => FilterValue | readonly FilterValue[]>>

/** AWS's limits. */
const FILTER_VALUES_MAX = 200
const FILTER_CHARS_MAX = 255
const PAGE_MAX = 1000

function tagFilter<T extends { readonly id: string }>(call: Ec2Call, name: string): Filters<T>[string] | undefined {
  if (name === 'tag-key') return ({ id }) => call.tags(id).map(({ key }) => key)
  if (name === 'tag-value') return ({ id }) => call.tags(id).map(({ value }) => value)
  if (name.startsWith('tag:')) return ({ id }) => call.tags(id).find(({ key }) => `tag:${key}` === name)?.value
  return undefined
}

/** Applies `Filter.N`: items must match one of the values of each filter. Filters for tags are added. */
export function applyFilters<T extends { readonly id: string }>(
  items: readonly T[],
  input: FormNode,
  call: Ec2Call,
  filters: Filters<T>,
): readonly T[] {
  const given = nodesOf(input, 'Filter').map((node) => ({
    name: needValue(node, 'Name'),
    wanted: textsOf(node, 'Value'),
  }))
  const patterns = given.flatMap(({ wanted }) => wanted)
  if (patterns.length > FILTER_VALUES_MAX || patterns.some(({ length }) => length > FILTER_CHARS_MAX))
    refuse('FilterLimitExceeded', `Filters can have ${FILTER_VALUES_MAX} values of ${FILTER_CHARS_MAX} characters`)
  return given.reduce((left, { name, wanted }) => {
    // EC2 also accepts names in camel case: `availabilityZone`.
    const known = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
    const valuesOf = tagFilter<T>(call, name) ?? (Object.hasOwn(filters, known) ? filters[known] : undefined)
    if (valuesOf === undefined) throw invalidValue(`The filter '${name}' is invalid`)
    const isWanted = (value: FilterValue): boolean =>
      value !== null &&
      value !== undefined &&
      wanted.some((pattern) => matchesPattern(patternOf(pattern, null), String(value)))
    return left.filter((item) => [valuesOf(item)].flat().some(isWanted))
  }, items)
}

const page = pager({
  size: { member: 'MaxResults', default: Number.POSITIVE_INFINITY, max: PAGE_MAX },
  token: 'NextToken',
  next: 'nextToken',
  errors: { size: 'InvalidParameterValue', token: 'InvalidPaginationToken' },
})

/** Applies `MaxResults` and `NextToken`. Without them, the answer has all items. */
export function paginate<T>(items: readonly T[], input: FormNode, keyOf: (item: T) => string) {
  const size = input.has('MaxResults') ? needInteger(input, 'MaxResults', 1, PAGE_MAX) : undefined
  return page(items, { MaxResults: size, NextToken: optionalValue(input, 'NextToken') }, keyOf)
}

export interface Listing<T> {
  /** The parameter with the ids to describe. */
  readonly ids: string
  /** The member of the answer. */
  readonly member: string
  readonly filters: (call: Ec2Call) => Filters<T>
  readonly show: (resource: T, call: Ec2Call) => Value
  /** Applies other parameters. */
  readonly select?: (resources: readonly T[], input: FormNode, call: Ec2Call) => readonly T[]
}

export const describe =
  <K extends NetworkKind>(kind: K, listing: Listing<NetworkResources[K]>): Ec2Operation =>
  (input, call): Output => {
    call.authorize()
    const ids = [...new Set(textsOf(input, listing.ids))]
    const named = ids.length === 0 ? call.network.all(kind) : ids.map((id) => call.find(kind, id))
    const filters = { 'owner-id': () => call.plane.account, ...listing.filters(call) }
    const found = applyFilters(listing.select?.(named, input, call) ?? named, input, call, filters)
    const { items, nextToken } = paginate(found, input, ({ id }) => id)
    return { [listing.member]: items.map((each) => listing.show(each, call)), nextToken }
  }
