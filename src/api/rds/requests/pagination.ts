/** Filters and pages of `Describe` operations. */

import { pager } from '../../calls/pages.ts'
import { invalidValue, missingParameter } from '../../errors/api-error.ts'
import type { ListRequest } from './operation.ts'

export const paginate = pager({
  size: { member: 'MaxRecords', min: 20, max: 100 },
  token: 'Marker',
  next: 'marker',
  errors: { size: 'InvalidParameterValue', token: 'InvalidParameterValue' },
})

/** The item's value or values that a filter is compared with, by the filter's name. */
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
