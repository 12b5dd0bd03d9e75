/** Operations on events. */
import {
  type DescribeEventCategoriesMessage,
  type DescribeEventsMessage,
  type EventCategoriesMessage,
  type EventsMessage,
  SourceType,
} from '@aws-sdk/client-rds'
import { EVENT_CATEGORIES, HOST_SOURCE, POLICY_SOURCE } from '../../../records/events/event-catalog.ts'
import { selectEvents } from '../../../records/events/event-log.ts'
import { invalidCombination, invalidValue } from '../../errors/api-error.ts'
import type { Operation } from '../requests/operation.ts'
import { applyFilters, paginate, parseFilters } from '../requests/pagination.ts'

const MINUTE_MS = 60_000
const DEFAULT_MINUTES = 60
const MINUTES_MAX = 14 * 24 * 60

/** Accepts all of AWS's source types, including those of resources that this region does not support. */
export function parseSourceType(given: string | undefined): string | undefined {
  if (given !== undefined && ![...Object.values<string>(SourceType), POLICY_SOURCE, HOST_SOURCE].includes(given))
    throw invalidValue(`Invalid event source type: ${given}`)
  return given
}

interface TimeSpan {
  readonly fromMs: number
  readonly toMs: number
}

function parseTimeSpan({ StartTime, EndTime, Duration }: DescribeEventsMessage, nowMs: number): TimeSpan {
  if (Duration !== undefined && (!(Duration > 0) || Duration > MINUTES_MAX))
    throw invalidValue(`Invalid duration: ${Duration}. It is a number of minutes up to ${MINUTES_MAX}.`)
  const lengthMs = (Duration ?? DEFAULT_MINUTES) * MINUTE_MS
  const start = StartTime?.getTime()
  const end = EndTime?.getTime()
  if (start !== undefined && end !== undefined && start > end)
    throw invalidCombination('The start time must be before the end time.')
  if (start !== undefined) return { fromMs: start, toMs: end ?? (Duration === undefined ? nowMs : start + lengthMs) }
  return { fromMs: (end ?? nowMs) - lengthMs, toMs: end ?? nowMs }
}

export const describeEvents: Operation<DescribeEventsMessage, EventsMessage> = (input, { plane, nowMs }) => {
  const { SourceIdentifier: source, EventCategories: categories = [] } = input
  const type = parseSourceType(input.SourceType)
  if (source !== undefined && type === undefined)
    throw invalidCombination('SourceType is required when SourceIdentifier is specified.')
  const { fromMs, toMs } = parseTimeSpan(input, nowMs)
  // No filter is supported.
  parseFilters(input, {})
  const events = (after: string) =>
    selectEvents(plane.database, { fromMs, toMs, after: Number(after), source: source?.toLowerCase() }).filter(
      (event) =>
        (type === undefined || event.sourceType === type) &&
        (categories.length === 0 || categories.some((category) => event.categories.includes(category))),
    )
  // Padded, so that the keys sort like numbers.
  const { items, marker } = paginate(events, input, ({ number }) => `${number}`.padStart(16, '0'))
  return {
    Marker: marker,
    Events: items.map((event) => ({
      SourceIdentifier: event.source,
      SourceType: event.sourceType as SourceType,
      Message: event.message,
      EventCategories: [...event.categories],
      Date: new Date(event.atMs),
      SourceArn: event.arn,
    })),
  }
}

export const describeEventCategories: Operation<DescribeEventCategoriesMessage, EventCategoriesMessage> = (input) => {
  const wanted = parseSourceType(input.SourceType)
  const all = Object.entries(EVENT_CATEGORIES).filter(([source]) => wanted === undefined || source === wanted)
  const maps = all.map(([SourceType, categories]) => ({ SourceType, EventCategories: [...categories] }))
  return { EventCategoriesMapList: applyFilters(maps, input, {}).slice() }
}
