/** The tags of requests. One of them sets the number of processors: AWS has no such setting, and its clients send no unknown fields. */
import { PROCESSORS_MAX, PROCESSORS_MIN, PROCESSORS_TAG } from '../../../records/clusters/dsql-records.ts'
import type { Tag } from '../../../records/resources/tags.ts'
import { checkTags, fromTagMap, type TagProblem } from '../../calls/tag-rules.ts'
import { invalid } from './dsql-errors.ts'

export function refuseTags({ message }: TagProblem): never {
  throw invalid(message)
}

/** @throws ApiError `ValidationException` */
export const requestedTags = (map: Readonly<Record<string, string>> = {}): Tag[] =>
  checkTags(fromTagMap(map), refuseTags)

/** @returns undefined without the tag @throws ApiError `ValidationException` */
export function requestedProcessors(tags: readonly Tag[]): number | undefined {
  const value = tags.find(({ key }) => key === PROCESSORS_TAG)?.value
  if (value === undefined) return undefined
  const count = /^\d+$/.test(value.trim()) ? Number(value) : 0
  if (count >= PROCESSORS_MIN && count <= PROCESSORS_MAX) return count
  throw invalid(`The number of processors (tag ${PROCESSORS_TAG}) must be from ${PROCESSORS_MIN} to ${PROCESSORS_MAX}.`)
}
