/**
 * Derives the WAL between two checkpoints from a recovery time budget (docs/spec/instances.md). Each checkpoint writes every page
 * that has changed, so rare ones save CPU time and history. But a recovery reads those pages, and replays that WAL.
 */
const MIB = 1 << 20

/** The distance of a writer that has just started. A shorter one does not speed up a recovery. */
export const DISTANCE_BYTES_MIN = 4 * MIB
/** The longest distance. With the WAL written during a checkpoint, it stays below `wal_keep_size`. */
export const DISTANCE_BYTES_MAX = 320 * MIB

/** The part of a restart's 25 s that is left for the replay. */
export const REPLAY_MS_MAX = 18_000

/**
 * The time that a recovery needs at the worst moment, for what one checkpoint interval has written. These are estimates from
 * recoveries on two cores of the reference host (`cpu-speed.ts`, `npm run bench -- sustained --recovery`). Each page is read in
 * one of three ways, and replayed.
 */
const REPLAY_MS = { walMib: 40, page: 0.025 }
const READ_MS = { withNeighbours: 0.04, ahead: 0.125, onDemand: 0.25 }

/** A short interval says little about a much longer one. */
const GROWTH_MAX = 8

/** The writes from the end of one checkpoint to the end of the next. */
export interface CheckpointInterval {
  readonly walBytes: number
  readonly pages: number
}

export interface ReplayLimits {
  /** `CpuSpeed.slowdown` */
  readonly slowdown: number
  /** The pages that the file server can read ahead of a recovery. */
  readonly prefetchedPagesMax: number
  /** The most pages that any interval can write: all of a database that fits into the buffers, otherwise infinity. */
  readonly pagesMax: number
}

export function replayMs(
  interval: CheckpointInterval,
  { slowdown, prefetchedPagesMax, pagesMax }: ReplayLimits,
): number {
  const pages = Math.min(interval.pages, pagesMax)
  const prefetched = Math.min(pages, prefetchedPagesMax)
  const singlyMs = prefetched * READ_MS.ahead + (pages - prefetched) * READ_MS.onDemand
  const readMs = pagesMax <= prefetchedPagesMax ? Math.min(singlyMs, pagesMax * READ_MS.withNeighbours) : singlyMs
  return slowdown * ((interval.walBytes / MIB) * REPLAY_MS.walMib + pages * REPLAY_MS.page + readMs)
}

/** Returns the distance after an interval. It assumes that pages grow in proportion to the WAL, which is their upper bound. */
export function nextDistance(distanceBytes: number, last: CheckpointInterval, limits: ReplayLimits): number {
  const pagesFor = (walBytes: number): number => (last.pages * walBytes) / Math.max(last.walBytes, 1)
  const fits = (walBytes: number): boolean => replayMs({ walBytes, pages: pagesFor(walBytes) }, limits) <= REPLAY_MS_MAX
  const steps = Math.floor(Math.min(GROWTH_MAX * last.walBytes, DISTANCE_BYTES_MAX) / DISTANCE_BYTES_MIN)
  let next = Math.max(1, steps) * DISTANCE_BYTES_MIN
  while (next > DISTANCE_BYTES_MIN && !fits(next)) next -= DISTANCE_BYTES_MIN
  // A manual or timed checkpoint ends an interval early, so a short interval does not lower the distance.
  return fits(last.walBytes) ? Math.max(next, distanceBytes) : next
}

/**
 * Returns `checkpoint_timeout` and `checkpoint_completion_target`. Under heavy load, the distance decides instead of Aurora's
 * minute, and a checkpoint ends sooner, as a recovery also replays the WAL that is written meanwhile.
 */
export const checkpointSchedule = (distanceBytes: number) =>
  distanceBytes > 64 * MIB
    ? { timeoutSeconds: 120, completionTarget: 0.25 }
    : { timeoutSeconds: 60, completionTarget: 0.5 }
