/** The stored form of a block: JSON, compressed with zstd, and sealed if the cluster is encrypted. */
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { StatementTotals } from '../../engine/interface/session-sampling.ts'
import { seal, unseal } from '../../system/crypto/sealing.ts'
import {
  ACTIVITY_FIELDS,
  type Activity,
  LoadBlock,
  type Slot,
  type Summary,
  summaryOf,
  type TierIndex,
} from './load-block.ts'

const FORMAT = 1
/** Ten times the largest block. */
const JSON_BYTES_MAX = 64 << 20
/** A slot keeps the statistics of the statements with the most time: twice as many as a request can list. */
const STATISTICS_MAX = 50

export interface StoredBlock {
  readonly tier: TierIndex
  readonly start: number
  /** The version of a block that has more of these replaces the other. */
  readonly sampledSeconds: number
  readonly data: Uint8Array
}

/** A single value, or sum, count, least and most. */
type StoredSummary = number | readonly [number, number, number, number]

interface BlockJson {
  readonly format: number
  readonly texts: readonly string[]
  /** Indexes of texts, in the order of `ACTIVITY_FIELDS`. */
  readonly activities: readonly (readonly number[])[]
  /** `load` has three numbers for each activity: its index, seconds, and running time. */
  readonly slots: readonly (readonly [
    offset: number,
    values: Record<string, StoredSummary>,
    load: readonly number[],
    statistics?: Readonly<Record<string, StatementTotals>>,
  ])[]
}

/** More digits would be noise, which does not compress. */
const rounded = (value: number): number => (Number.isInteger(value) ? value : Number(value.toPrecision(5)))

const storedSummary = ({ sum, count, least, most }: Summary): StoredSummary =>
  count === 1 ? rounded(sum) : [rounded(sum), count, rounded(least), rounded(most)]

const readSummary = (stored: StoredSummary): Summary =>
  typeof stored === 'number'
    ? summaryOf(stored)
    : { sum: stored[0], count: stored[1], least: stored[2], most: stored[3] }

const storedStatistics = (statistics: Slot['statistics']): Record<string, StatementTotals> =>
  Object.fromEntries(
    [...statistics]
      .sort(([, a], [, b]) => (b.time ?? 0) - (a.time ?? 0))
      .slice(0, STATISTICS_MAX)
      .map(([id, totals]) => [
        id,
        Object.fromEntries(Object.entries(totals).map(([name, sum]) => [name, rounded(sum)])),
      ]),
  )

const contextOf = (tier: TierIndex, start: number): Buffer => Buffer.from(`load ${tier} ${start}`)

/** @param key null: the block is not encrypted */
export function encodeBlock(whole: LoadBlock, key: Uint8Array | null): StoredBlock {
  const { tier, start, slots, sampledSeconds } = whole.limited()
  const texts = new Map<string, number>()
  const activities = new Map<Activity, number>()
  const storedSlots: BlockJson['slots'] = [...slots].map(([second, { values, load, statistics }]) => [
    second - start,
    Object.fromEntries(values.entries().map(([name, summary]) => [name, storedSummary(summary)])),
    [...load].flatMap(([activity, { seconds, runningMs }]) => [
      activities.getOrInsert(activity, activities.size),
      seconds,
      Math.round(runningMs),
    ]),
    storedStatistics(statistics),
  ])
  const storedActivities = [...activities.keys()].map((activity) =>
    ACTIVITY_FIELDS.map((field) => texts.getOrInsert(activity[field], texts.size)),
  )
  const json: BlockJson = { format: FORMAT, texts: [...texts.keys()], activities: storedActivities, slots: storedSlots }
  const compressed = zstdCompressSync(JSON.stringify(json))
  return {
    tier,
    start,
    sampledSeconds,
    data: key === null ? compressed : seal(key, compressed, contextOf(tier, start)),
  }
}

function readJson({ tier, start, data }: StoredBlock, key: Uint8Array | null): BlockJson | undefined {
  const compressed = key === null ? data : unseal(key, data, contextOf(tier, start))
  try {
    return compressed && JSON.parse(zstdDecompressSync(compressed, { maxOutputLength: JSON_BYTES_MAX }).toString())
  } catch {
    return undefined
  }
}

/** @returns undefined for a block that is damaged, has another key, or has the format of a later version */
export function decodeBlock(stored: StoredBlock, key: Uint8Array | null): LoadBlock | undefined {
  const json = readJson(stored, key)
  if (json?.format !== FORMAT) return undefined
  const block = new LoadBlock(stored.tier, stored.start)
  const activities = json.activities.map((indexes) => {
    const fields = ACTIVITY_FIELDS.map((field, i) => [field, json.texts[indexes[i] ?? -1] ?? ''])
    return block.intern(Object.fromEntries(fields) as Activity)
  })
  for (const [offset, values, load, statistics = {}] of json.slots) {
    const second = block.start + offset
    for (const [name, summary] of Object.entries(values)) block.addValue(second, name, readSummary(summary))
    for (const [id, totals] of Object.entries(statistics)) block.addStatistics(second, id, totals)
    for (let i = 0; i < load.length; i += 3) {
      const activity = activities[load[i] ?? -1]
      if (activity === undefined) return undefined
      block.addLoad(second, activity, { seconds: load[i + 1] ?? 0, runningMs: load[i + 2] ?? 0 })
    }
  }
  return block
}
