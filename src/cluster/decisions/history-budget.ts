/**
 * How much history clusters keep in their volumes, and whether it fits. Pure.
 *
 * History is measured in bytes of volume log. Unlike the size on disk, that does not wait for garbage collection, so a trim is
 * never repeated because its effect is late.
 */
import type { SpaceLevel } from '../../protocol/calls.ts'
import type { HistoryBudget } from '../../records/settings/cluster-settings.ts'

const MIB = 2 ** 20
const DAY_MS = 86_400_000

/** Three copies of this share and their garbage take about a quarter of a single host's disk. */
const AUTO_DISK_SHARE = 20
const AUTO_BYTES_MIN = 1024 * MIB

export const budgetBytesOf = (budget: HistoryBudget, diskBytes: number): number =>
  budget === 'auto' ? Math.max(AUTO_BYTES_MIN, Math.floor(diskBytes / AUTO_DISK_SHARE)) : budget

/** Each trim lists the backup, so it removes at least this share of the budget. */
const STEP_SHARE = 8

/**
 * @param windowBytes the history in the backtrack window, which stays whatever the budget
 * @returns the history to keep; undefined: no trim is due
 */
export function bytesToKeep(bytes: number, windowBytes: number, budgetBytes: number): number | undefined {
  const stepBytes = budgetBytes / STEP_SHARE
  const keptBytes = Math.max(windowBytes, budgetBytes - stepBytes)
  return bytes - keptBytes > stepBytes ? keptBytes : undefined
}

/** The writer records the time once a second. */
const TIME_RECORD_MS = 1000

/**
 * Finds by bisection a time since which at most `bytes` were written, and not much less.
 * @returns `untilMs` if more was written since then
 */
export async function findStartMs(
  bytesSince: (timeMs: number) => Promise<number>,
  bytes: number,
  fromMs: number,
  untilMs: number,
): Promise<number> {
  let [earlyMs, lateMs, keptBytes] = [fromMs, untilMs, await bytesSince(untilMs)]
  while (lateMs - earlyMs > TIME_RECORD_MS && keptBytes < bytes - bytes / STEP_SHARE) {
    const middleMs = Math.floor((earlyMs + lateMs) / 2)
    const found = await bytesSince(middleMs)
    if (found > bytes) earlyMs = middleMs
    else [lateMs, keptBytes] = [middleMs, found]
  }
  return lateMs
}

// -------------------------------------------------------------- scarce space

export interface HistoryHolder {
  readonly bytes: number
  /** The oldest part of `bytes` that the backup store has without a gap. */
  readonly storedBytes: number
  /** The size of one copy on disk, with the current data. */
  readonly ownBytes: number
  /** False if the history is as short as it can be. */
  readonly canShorten: boolean
}

/** Deleting less does not help a disk. */
export const WORTHWHILE_BYTES = 32 * MIB
/** A busy cluster always has a little history that is backed up. That must not shield a far larger history that is not. */
const STORED_SHARE = 16

export interface Shortening<H> {
  /** `stored`: only history that is backed up. `large`: the largest histories. `all`: the last resort. */
  readonly of: 'stored' | 'large' | 'all'
  readonly holders: readonly H[]
}

/** Chooses the clusters that give up history in one round. Those with at least half as much as the largest go together. */
export function planShortening<H extends HistoryHolder>(all: readonly H[], level: SpaceLevel): Shortening<H> {
  const able = all.filter(({ canShorten }) => canShorten)
  const largest = Math.max(0, ...all.map(({ bytes }) => bytes))
  const largestStored = Math.max(0, ...able.map(({ storedBytes }) => storedBytes))
  const storedBytesMin = Math.max(WORTHWHILE_BYTES, largestStored / 2, largest / STORED_SHARE)
  const stored = able.filter(({ storedBytes }) => storedBytes >= storedBytesMin)
  if (stored.length > 0) return { of: 'stored', holders: stored }
  const large = able.filter(({ bytes }) => bytes >= Math.max(WORTHWHILE_BYTES, largest / 2))
  if (large.length > 0 || level === 'scarce') return { of: 'large', holders: large }
  // Dropping a table takes little log, but its space is only freed when the history has passed it.
  const ownBytesMin = Math.min(WORTHWHILE_BYTES, Math.max(0, ...all.map(({ ownBytes }) => ownBytes)) / 2)
  return { of: 'all', holders: able.filter(({ ownBytes }) => ownBytes >= ownBytesMin) }
}

// -------------------------------------------------------------- the forecast

/** The log that was written in a period. */
export interface WrittenLog {
  readonly bytes: number
  readonly ms: number
  readonly untilMs: number
}

const HOUR_MS = 3_600_000

/** Appends trimmed log. Periods are joined up to an hour, so that a day has few of them. */
export function withTrimmed(periods: readonly WrittenLog[], next: WrittenLog): readonly WrittenLog[] {
  const recent = periods.filter(({ untilMs }) => untilMs > next.untilMs - DAY_MS)
  const last = recent.at(-1)
  if (last === undefined || last.ms >= HOUR_MS) return [...recent, next]
  return recent.with(-1, { bytes: last.bytes + next.bytes, ms: last.ms + next.ms, untilMs: next.untilMs })
}

/** Extrapolates from the last day. A small budget keeps only minutes, so the trimmed log counts too. */
export function dailyGrowth(kept: WrittenLog, trimmed: readonly WrittenLog[]): number {
  const periods = [kept, ...trimmed.filter(({ untilMs }) => untilMs > kept.untilMs - DAY_MS)]
  const sum = (field: 'bytes' | 'ms'): number => periods.reduce((total, each) => total + each[field], 0)
  return Math.round((sum('bytes') * DAY_MS) / sum('ms'))
}

export interface HistoryDemand {
  readonly growthBytesPerDay: number
  /** How long history is kept without a budget. */
  readonly keptMs: number
  readonly windowMs: number
  /** null if there is no budget, or trimming has stopped. */
  readonly budgetBytes: number | null
}

/** Returns the size at which a history levels off. */
export function neededBytesOf({ growthBytesPerDay, keptMs, windowMs, budgetBytes }: HistoryDemand): number {
  const writtenIn = (ms: number): number => Math.round((growthBytesPerDay * ms) / DAY_MS)
  return Math.min(writtenIn(keptMs), Math.max(budgetBytes ?? Number.POSITIVE_INFINITY, writtenIn(windowMs)))
}

/** Returns the histories that can reach their size. The smallest get the room first, as the largest are shortened first. */
export function fittingHistories<H extends { readonly bytes: number; readonly neededBytes: number }>(
  all: readonly H[],
  roomBytes: number,
): ReadonlySet<H> {
  let leftBytes = all.reduce((sum, { bytes }) => sum + bytes, roomBytes)
  const fitting = new Set<H>()
  for (const history of all.toSorted((a, b) => a.neededBytes - b.neededBytes)) {
    leftBytes -= history.neededBytes
    if (leftBytes >= 0) fitting.add(history)
  }
  return fitting
}

/** The figures for `status` and the metrics. Sizes are bytes of volume log. */
export interface HistoryFigures {
  readonly cluster: string
  /** The earliest time in the volumes, in ISO 8601. */
  readonly since: string
  readonly bytes: number
  /** null without a budget or a backup store. */
  readonly budgetBytes: number | null
  /** The growth, `neededBytes` and `fits` are null in a cluster's first minute. */
  readonly growthBytesPerDay: number | null
  readonly neededBytes: number | null
  readonly fits: boolean | null
  /** Why the history exceeds its budget and is not trimmed. */
  readonly problem: string | null
}
