/**
 * The bases that cannot apply the journal. While there is one, the adjudicator refuses commits. It records each change of this list
 * in an entry without rows, so the last entry of the journal has the state for its successors, in all regions.
 */
import { randomUUID } from 'node:crypto'
import type { Duplex } from 'node:stream'
import type { ApplyFailure, RecordedFailure, Request } from '../interface/entry.ts'
import type { Position } from '../interface/journal.ts'
import { encodeMessage, readMessages } from './messages.ts'

/** PostgreSQL's messages can quote whole values. */
export const REASON_CHARS_MAX = 500
/** Covers an election in a cluster with two regions. */
const REPORT_MS_MAX = 10_000
/** Servers of all versions apply this as a transaction without changes. */
const EMPTY_BODY = Buffer.from('{"tables":[]}')

type Failures = readonly RecordedFailure[]

/** @param recordedAt the position of the next entry @returns undefined if the report has nothing new */
export function withFailure(failures: Failures, failure: ApplyFailure, recordedAt: Position): Failures | undefined {
  const { base, position, reason } = failure
  const known = failures.find((each) => each.base === base)
  if (known !== undefined && (position ?? 0) <= (known.position ?? 0)) return undefined
  const recorded = { base, position, reason: reason.slice(0, REASON_CHARS_MAX), recordedAt }
  return [...failures.filter((each) => each !== known), recorded]
}

/** A base has recovered when it has applied its own failure's entry, and so every acknowledged commit. @returns undefined until then */
export function afterProgress(failures: Failures, base: string, applied: Position): Failures | undefined {
  const recovered = failures.find((each) => each.base === base && applied >= each.recordedAt)
  return recovered && failures.filter((each) => each !== recovered)
}

/** Returns the request for an entry that records the failures. It conflicts with nothing. */
export const recordingRequest = (failures: Failures, snapshot: Position): Request => ({
  ...{ id: randomUUID(), snapshot, writeKeys: [], sharedKeys: [], changesSchema: false },
  ...{ failures, body: EMPTY_BODY },
})

/**
 * Tells the adjudicator of a failure, on a connection of its own: that of the base has ended with the failure.
 * @returns whether the journal has recorded it. An adjudicator of an earlier version closes the connection
 */
export function reportFailure(stream: Duplex, failure: ApplyFailure): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const late = setTimeout(() => resolve(false), REPORT_MS_MAX)
  for (const event of ['error', 'end', 'close']) stream.on(event, () => resolve(false))
  readMessages(stream, () => resolve(true))
  stream.write(encodeMessage({ type: 'failure', ...failure }))
  return promise.finally(() => {
    clearTimeout(late)
    stream.destroy()
  })
}
