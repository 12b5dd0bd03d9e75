/** Filters and pages of `Describe` operations. */

import { pageByKey } from '../../calls/pages.ts'
import { invalidValue, missingParameter } from '../../errors/api-error.ts'
import { numberWithin } from './identifiers.ts'
import type { ListRequest } from './operation.ts'

const RECORDS_MIN = 20
const RECORDS_MAX = 100

export interface Page<T> {
  readonly items: readonly T[]
  /** undefined on the last page. */
  readonly marker: string | undefined
}

/** Sorts items by key. */
export function paginate<T>(
  items: readonly T[],
  { Marker, MaxRecords = RECORDS_MAX }: ListRequest,
  keyOf: (item: T) => string,
): Page<T> {
  const limit = numberWithin('MaxRecords', MaxRecords, RECORDS_MIN, RECORDS_MAX)
  const keyed = items.map((item) => ({ key: keyOf(item), item })).sort((a, b) => (a.key < b.key ? -1 : 1))
  const found = pageByKey(keyed, { marker: Marker || undefined, size: limit }, ({ key }) => key)
  if (found === undefined) throw invalidValue(`Invalid Marker: ${Marker?.slice(0, 80)}`)
  return { items: found.items.map(({ item }) => item), marker: found.next }
}

/** For each filter name, the item's value or values that the filter is compared with. */
export type FilterFields<T> = Readonly<Record<string, (item: T) => string | readonly string[]>>

/** @returns the items that match at least one value of every filter */
export function applyFilters<T>(items: readonly T[], { Filters }: ListRequest, fields: FilterFields<T>): readonly T[] {
  return (Filters ?? []).reduce<readonly T[]>((left, { Name = '', Values }) => {
    const field = Object.hasOwn(fields, Name) ? fields[Name] : undefined
    if (field === undefined) throw invalidValue(`Unrecognized filter name: ${Name}`)
    if (Values === undefined || Values.length === 0) throw missingParameter(`Filters.Filter.Values`)
    const wanted = new Set(Values.map((value) => value.toLowerCase()))
    return left.filter((item) => [field(item)].flat().some((value) => wanted.has(value.toLowerCase())))
  }, items)
}
