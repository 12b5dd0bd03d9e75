/**
 * The free space of a region's storage, from the reports of its nodes, and what users are told about it. Pure.
 *
 * Nodes share a disk or have their own. Writes continue while a write quorum has free space. Users are warned as soon as one
 * node runs low.
 */

import { type CompactionBacklog, SPACE_LEVELS, type SpaceLevel } from '../../protocol/calls.ts'
import { sizeText } from '../../system/text/size-text.ts'
import type { NodeLag } from '../../volume/fleet/copy-survey.ts'
import type { HistoryFigures } from './history-budget.ts'

export interface NodeSpace {
  readonly node: string
  readonly level: SpaceLevel
  readonly freeBytes: number
}

export interface StorageSpace {
  /** Determines what clusters can still do. */
  readonly level: SpaceLevel
  /** The free space on the fullest disk. */
  readonly freeBytes: number
  readonly nodes: readonly NodeSpace[]
}

export interface StorageReport {
  /** null while no node has reported. */
  readonly space: StorageSpace | null
  /** The free space on the disk for the instances' own files: sorts, log files and overlays; null: unknown. */
  readonly localFreeBytes: number | null
  /** How far the copies on each node are behind. */
  readonly lag?: readonly NodeLag[]
  /** The backlog of each node that reports one. */
  readonly compaction?: ReadonlyMap<string, CompactionBacklog>
  /** The data that volumes can add before space is scarce, counting one copy. Negative if it is scarce; null: unknown. */
  readonly roomBytes?: number | null
  /** The history of each cluster, by resource id. */
  readonly history?: ReadonlyMap<string, HistoryFigures>
  /** Change records by the resource id of clusters with a backtrack window. */
  readonly changeRecords?: ReadonlyMap<string, ChangeRecords>
}

/** How many of a region's nodes a write needs: four of six, two of three, or the only one. */
export const nodesForWrites = (nodes: number): number => Math.floor(nodes / 2) + 1

const FULL_COPIES = 3

/** Divides the spare bytes of the fullest disk by the number of full copies on it. */
export const roomBytesOf = (spareBytes: number, nodeCount: number, hostCount: number): number =>
  Math.floor(spareBytes / Math.ceil(Math.min(FULL_COPIES, nodeCount) / Math.max(1, hostCount)))

const rank = (level: SpaceLevel): number => SPACE_LEVELS.indexOf(level)

/**
 * @param nodes the nodes that have reported
 * @param nodeCount how many the region has
 * @returns null while no node has reported
 */
export function storageSpace(nodes: readonly NodeSpace[], nodeCount: number): StorageSpace | null {
  if (nodes.length === 0) return null
  const ranks = nodes.map(({ level }) => rank(level)).sort((a, b) => a - b)
  const [quorum = 0, worst = 0] = [ranks[Math.min(nodesForWrites(nodeCount), ranks.length) - 1], ranks.at(-1)]
  return {
    level: SPACE_LEVELS[Math.max(quorum, Math.min(worst, rank('low')))] ?? 'ample',
    freeBytes: Math.min(...nodes.map(({ freeBytes }) => freeBytes)),
    nodes,
  }
}

/** The level that was last reported to users. */
export interface ReportedSpace {
  readonly level: SpaceLevel
  /** The time since which there has been more free space than that. */
  readonly betterSinceMs: number | null
}

export const INITIAL_REPORTED_SPACE: ReportedSpace = { level: 'ample', betterSinceMs: null }

/** Merging layers needs space for a while, so an improvement is reported only when it lasts. */
const BETTER_MS = 30_000

/** @returns what users have to know now; there is something new when the level differs */
export function nextReportedSpace(reported: ReportedSpace, level: SpaceLevel, nowMs: number): ReportedSpace {
  if (level === reported.level) return { ...reported, betterSinceMs: null }
  if (rank(level) > rank(reported.level)) return { level, betterSinceMs: null }
  const betterSinceMs = reported.betterSinceMs ?? nowMs
  return nowMs - betterSinceMs < BETTER_MS ? { ...reported, betterSinceMs } : { level, betterSinceMs: null }
}

const ADVICE = 'delete data, or free space on the disk: see docs/operate/storage.md#disk-space'

/** Returns the advice for `status`; null: users need not do anything. */
export function spaceAdvice({ level, freeBytes }: StorageSpace): string | null {
  const free = `${sizeText(freeBytes)} are free`
  switch (level) {
    case 'ample':
      return null
    case 'low':
      return `storage is low: ${free}; ${ADVICE}`
    case 'scarce':
      return `storage is low: ${free}; less history of clusters is kept. Now ${ADVICE}`
    case 'no-growth':
      return `storage is nearly full: ${free}; tables do not grow. Now ${ADVICE}`
    case 'full':
      return `storage is full: ${free}; writes wait, and reads continue. Writes continue when there is free space: ${ADVICE}`
  }
}

export interface ChangeRecords {
  /** The records in the cluster's backtrack window. */
  readonly stored: number
  /** The records created in the last five minutes. */
  readonly created: number
}
