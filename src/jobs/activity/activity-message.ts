/** Packs events into the records of AWS's activity streams: compressed, and encrypted with a data key that is next to them. */
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { ActivityEvent } from '../../engine/interface/activity-log.ts'
import { encryptMessage } from './encrypted-message.ts'

/** Kinesis's limit for a record, with its partition key. */
const RECORD_CHARS_MAX = 1_000_000
/** Most records are well below the limit. */
const EVENTS_MAX = 500
const EVENTS_CHARS_MAX = 500_000
/** The length to which texts are cut in an event that is too long for a record, even alone. */
const TEXT_CHARS_MAX = 100_000

const compress = promisify(gzip)

export interface ActivitySource {
  /** `ActivityLog.recordVersion` */
  readonly version: string
  /** Resource ids. */
  readonly cluster: string
  readonly instance: string
}

export interface ActivityKey {
  readonly plaintext: Uint8Array
  /** Encrypted by KMS. */
  readonly encrypted: Uint8Array
}

type Event = ActivityEvent | { readonly type: 'heartbeat' }

const shorten = (text: string | null): string | null =>
  text !== null && text.length > TEXT_CHARS_MAX
    ? `${text.slice(0, TEXT_CHARS_MAX)}... (${text.length - TEXT_CHARS_MAX} more characters omitted)`
    : text

function shortenEvent(event: Event): Event {
  if (event.type === 'heartbeat') return event
  const { commandText, errorMessage, paramList } = event
  const parameters = paramList && [shorten(paramList.join(',')) ?? '']
  return { ...event, commandText: shorten(commandText), errorMessage: shorten(errorMessage), paramList: parameters }
}

async function pack(events: readonly Event[], source: ActivitySource, key: ActivityKey): Promise<string> {
  const content = {
    type: 'DatabaseActivityMonitoringRecord',
    clusterId: source.cluster,
    instanceId: source.instance,
    databaseActivityEventList: events,
  }
  const compressed = await compress(JSON.stringify(content))
  return JSON.stringify({
    type: 'DatabaseActivityMonitoringRecords',
    version: source.version,
    databaseActivityEvents: encryptMessage(key.plaintext, compressed).toString('base64'),
    key: Buffer.from(key.encrypted).toString('base64'),
  })
}

async function packAll(events: readonly Event[], source: ActivitySource, key: ActivityKey): Promise<string[]> {
  const record = await pack(events, source, key)
  if (record.length <= RECORD_CHARS_MAX) return [record]
  if (events.length === 1) return [await pack(events.map(shortenEvent), source, key)]
  const half = events.length >> 1
  return [...(await packAll(events.slice(0, half), source, key)), ...(await packAll(events.slice(half), source, key))]
}

/** @returns the records, in the order of the events */
export async function packActivity(
  events: readonly Event[],
  source: ActivitySource,
  key: ActivityKey,
): Promise<string[]> {
  const records: string[] = []
  let chars = 0
  let group: Event[] = []
  const end = async (): Promise<void> => {
    if (group.length > 0) records.push(...(await packAll(group, source, key)))
    group = []
    chars = 0
  }
  for (const event of events) {
    group.push(event)
    chars += event.type === 'heartbeat' ? 0 : (event.commandText?.length ?? 0) + (event.errorMessage?.length ?? 0)
    if (group.length === EVENTS_MAX || chars > EVENTS_CHARS_MAX) await end()
  }
  await end()
  return records
}
