/** The type of RDS operations, and functions that many of them use. */

import type { Tag as AwsTag, Filter } from '@aws-sdk/client-rds'
import { PROXY_TAG, parseProxyTag } from '../../../cluster/endpoints/proxy-tag.ts'
import type { FamilyParameters } from '../../../cluster/parameters/engine-parameters.ts'
import type { ControlPlane } from '../../../control/interface/control-plane.ts'
import { type ArnType, arnOf, parseArn } from '../../../records/names/arn.ts'
import type { Tag } from '../../../records/resources/tags.ts'
import type { RequestContext } from '../../calls/service.ts'
import { fromTagList, KEY_CHARS_MAX, TAGS_MAX, VALUE_CHARS_MAX } from '../../calls/tag-rules.ts'
import { invalidValue } from '../../errors/api-error.ts'

export interface Call {
  readonly plane: ControlPlane
  readonly nowMs: number
  readonly parameters: FamilyParameters
  /** The sender, whose name goes into the logs of other regions. */
  readonly caller?: RequestContext['caller']
}

/**
 * Implements an operation. It must make all changes in one `plane.transaction`, synchronously, and await everything it needs
 * before. That serializes concurrent requests.
 */
export type Operation<Input, Output> = (input: Input, call: Call) => Output | Promise<Output>

export interface ListRequest {
  readonly Marker?: string | undefined
  readonly MaxRecords?: number | undefined
  readonly Filters?: readonly Filter[] | undefined
}

export const arn = ({ plane }: Call, type: ArnType, name: string): string => arnOf(plane, type, name)

/** @param identifier a name in any case, or an ARN @returns the name in lower case */
export function resourceName({ plane }: Call, type: ArnType, identifier: string): string {
  const parsed = parseArn(plane, identifier)
  return (parsed?.type === type ? parsed.name : identifier).toLowerCase()
}

/** @throws ApiError for tags that AWS would refuse */
export function parseTags(tags: readonly AwsTag[] | undefined): Tag[] {
  const given = fromTagList(tags ?? [])
  if (given.length > TAGS_MAX) throw invalidValue(`A resource can have at most ${TAGS_MAX} tags.`)
  for (const { key, value } of given) {
    if (key === '' || key.length > KEY_CHARS_MAX)
      throw invalidValue(`Tag keys must have 1 to ${KEY_CHARS_MAX} characters.`)
    if (/^(aws|rds):/i.test(key)) throw invalidValue(`Tag keys must not start with aws: or rds:, as ${key} does.`)
    if (value.length > VALUE_CHARS_MAX) throw invalidValue(`Tag values can have at most ${VALUE_CHARS_MAX} characters.`)
    if (key === PROXY_TAG && parseProxyTag(value) === undefined)
      throw invalidValue(`The value of the tag ${PROXY_TAG} must be on or off.`)
  }
  const keys = new Set(given.map(({ key }) => key))
  if (keys.size < given.length) throw invalidValue('Tag keys must be unique.')
  return given
}
