/** The record format that a region's writers may use, in the registry (docs/spec/volume.md, "Format versions"). */
import { FIRST_RECORD_FORMAT } from '../../protocol/record.ts'
import { fields, integer } from '../../system/text/json-fields.ts'
import type { Clock } from '../nodes/clock.ts'
import { parseRecord } from '../records/record-fields.ts'
import { type Registry, update } from '../registry/registry.ts'

const KEY = 'record-format'
const FORMAT = 1
/** The format changes once for an upgrade, so a busy writer need not ask more often. */
const REFRESH_MS = 5000

/** @throws VolumeError `Corrupt`, `UnsupportedFormat` */
export async function readRecordFormat(registry: Registry): Promise<number> {
  const cell = await registry.get(KEY)
  if (cell === undefined) return FIRST_RECORD_FORMAT
  return parseRecord(cell.value, KEY, FORMAT, (document) =>
    integer(fields(document, KEY, ['format', 'records']).records, `${KEY}.records`, FIRST_RECORD_FORMAT),
  )
}

export async function writeRecordFormat(registry: Registry, records: number): Promise<void> {
  await update(registry, KEY, () => JSON.stringify({ format: FORMAT, records }))
}

/** Returns a function for the data path: it returns the last known format at once, and refreshes that in the background. */
export function cachedRecordFormat(registry: Registry, clock: Pick<Clock, 'now'>): () => number {
  let format = FIRST_RECORD_FORMAT
  let refreshAtMs = Number.NEGATIVE_INFINITY
  const refresh = async (): Promise<void> => {
    refreshAtMs = Number.POSITIVE_INFINITY
    format = await readRecordFormat(registry).catch(() => format)
    refreshAtMs = clock.now() + REFRESH_MS
  }
  return () => {
    if (clock.now() >= refreshAtMs) void refresh()
    return format
  }
}
