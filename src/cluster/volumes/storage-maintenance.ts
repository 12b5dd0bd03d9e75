/**
 * Watches the free space of a region's storage. It reports when space runs low, and shortens the history of clusters then;
 * otherwise it keeps the history that the retention periods require.
 */
import { statfsSync } from 'node:fs'
import type { Home } from '../../host/home/home.ts'
import { freeBytesAt, SpaceReserve } from '../../host/home/space-reserve.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import type { NodeStatus } from '../../protocol/calls.ts'
import type { VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { EventKind } from '../../records/events/event-catalog.ts'
import { recordResourceEvent } from '../../records/events/resource-events.ts'
import { isScarce } from '../../storage/context/space-level.ts'
import { sizeText } from '../../system/text/size-text.ts'
import { forEachInSlices } from '../../system/time/time-slices.ts'
import { messageOf } from '../../system/user-error.ts'
import { lagByNode, type NodeLag, type UnreadyCopy } from '../../volume/fleet/copy-survey.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { volumesOf } from '../cluster-kinds.ts'
import {
  type ChangeRecords,
  INITIAL_REPORTED_SPACE,
  nextReportedSpace,
  type ReportedSpace,
  type StorageReport,
  type StorageSpace,
  spaceAdvice,
  storageSpace,
} from '../decisions/storage-space.ts'
import { LimitEvents, type RegionRecords } from '../events/limit-events.ts'
import { backtrackWindowEvent, countChangeRecords } from './backtrack-window.ts'
import { collectHistoryBefore, historyStartMs, keptMs, shortenedHistoryStart } from './history-retention.ts'

/** Nodes need a while to free the space of deleted history. */
const SHORTEN_EVERY_MS = 10_000

export interface StorageMaintenanceDependencies {
  readonly home: Home
  readonly records: RegionRecords
  readonly volumes: Volumes
  readonly say: (line: string) => void
}

const EVENTS = {
  ample: 'storageAmple',
  low: 'storageLow',
  scarce: 'storageLow',
  'no-growth': 'storageNearlyFull',
  full: 'storageFull',
} as const satisfies Record<StorageSpace['level'], EventKind>

/** The others may be incomplete. */
function largestCopies(nodes: readonly NodeStatus[]): ReadonlyMap<VolumeId, number> {
  const largest = new Map<VolumeId, number>()
  for (const { volume, bytes } of nodes.flatMap(({ volumes }) => volumes))
    if (bytes !== undefined) largest.set(volume, Math.max(largest.get(volume) ?? 0, bytes))
  return largest
}

export class StorageMaintenance {
  readonly #dependencies: StorageMaintenanceDependencies
  readonly #reserve: SpaceReserve
  readonly #limits: LimitEvents
  #space: StorageSpace | null = null
  #reported: ReportedSpace = INITIAL_REPORTED_SPACE
  #localFreeBytes: number | null = null
  /** Change records by resource id. */
  readonly #changeRecords = new Map<string, ChangeRecords>()
  #ownBytes: ReadonlyMap<VolumeId, number> = new Map()
  #lag: readonly NodeLag[] = []
  #shortenAtMs = 0
  #isShortening = false
  #recording: Promise<void> = Promise.resolve()

  constructor(dependencies: StorageMaintenanceDependencies) {
    this.#dependencies = dependencies
    this.#reserve = new SpaceReserve(dependencies.home.reserve)
    this.#limits = new LimitEvents(dependencies.records)
  }

  get report(): StorageReport {
    return {
      space: this.#space,
      localFreeBytes: this.#localFreeBytes,
      changeRecords: this.#changeRecords,
      lag: this.#lag,
    }
  }

  /** Handles the answers of all storage nodes that can be reached, the number of all nodes, and the survey of their copies. */
  handleNodeStatus(nodes: readonly NodeStatus[], nodeCount: number, unready: readonly UnreadyCopy[]): void {
    this.#lag = lagByNode(
      unready,
      nodes.map(({ node }) => node),
    )
    // Also without any answer, as nodes may be unable to start on a full disk.
    this.#reserve.update()
    const spaces = nodes.flatMap(({ node, space, freeBytes }) =>
      space === undefined ? [] : [{ node, level: space, freeBytes }],
    )
    this.#space = storageSpace(spaces, nodeCount)
    this.#ownBytes = largestCopies(nodes)
    this.#localFreeBytes = freeBytesAt(this.#dependencies.home.instances)
    if (this.#space === null) return
    const reported = nextReportedSpace(this.#reported, this.#space.level, performance.now())
    const hasNewEvent = EVENTS[reported.level] !== EVENTS[this.#reported.level]
    this.#reported = reported
    if (hasNewEvent) this.#reportSpace(this.#space)
    if (!isScarce(this.#space.level) || this.#isShortening || performance.now() < this.#shortenAtMs) return
    this.#isShortening = true
    void this.#shortenHistory().finally(() => {
      this.#isShortening = false
      this.#shortenAtMs = performance.now() + SHORTEN_EVERY_MS
    })
  }

  /**
   * Returns the bytes that the volumes of a cluster store themselves, counting one copy: a branch owns only what was written to it.
   * @returns null before the nodes have reported, and when they run an earlier version
   */
  ownBytes(cluster: ClusterRecord): number | null {
    if (this.#ownBytes.size === 0) return null
    return volumesOf(cluster).reduce((sum, volume) => sum + (this.#ownBytes.get(volume) ?? 0), 0)
  }

  /** Records events for the limits that instances report. */
  recordInstanceLimits(seen: ReadonlyMap<string, ObservedInstance>): void {
    this.#limits.recordNew(seen)
  }

  #reportSpace(space: StorageSpace): void {
    const { records, say, home } = this.#dependencies
    say(spaceAdvice(space) ?? `storage has enough free space again: ${sizeText(space.freeBytes)} are free`)
    const { blocks, bsize } = statfsSync(home.zones)
    const size = blocks * bsize
    const percentage = `${Math.round((100 * space.freeBytes) / size)}%`
    const details = { percentage, size: sizeText(size), free: sizeText(space.freeBytes) }
    const writers = records.store.clusters().flatMap(({ writer }) => writer ?? [])
    // The events of the previous change come first.
    this.#recording = this.#recording.then(() =>
      forEachInSlices(writers, (writer) =>
        this.#record(EVENTS[space.level], 'db', writer, { ...details, instance: writer }),
      ),
    )
  }

  #record(kind: EventKind, of: 'cluster' | 'db', name: string, details: Readonly<Record<string, string>>): void {
    const { records, say } = this.#dependencies
    try {
      recordResourceEvent(records, kind, of, name, details)
    } catch (error) {
      say(`events: ${messageOf(error)}`)
    }
  }

  /** Deletes the older half of each cluster's history. */
  async #shortenHistory(): Promise<void> {
    const { records, volumes, say } = this.#dependencies
    for (const { name } of records.store.clusters()) {
      // The record may have changed while the history of other clusters was deleted.
      const cluster = records.store.cluster(name)
      const nowMs = Date.now()
      const startMs = cluster?.stage === 'live' ? shortenedHistoryStart(historyStartMs(cluster, nowMs), nowMs) : null
      if (cluster === undefined || startMs === null) continue
      try {
        // First, so that the API no longer offers times whose data is about to be deleted.
        records.store.putCluster({ ...cluster, pastSinceMs: startMs })
        for (const volume of volumesOf(cluster)) await collectHistoryBefore(volumes, volume, startMs)
        const time = new Date(startMs).toISOString()
        say(`cluster ${name}: storage is low, and its history now starts at ${time}`)
        this.#record('pastExpiredEarly', 'cluster', name, { time })
        this.#checkBacktrackWindow(name)
      } catch (error) {
        say(`cluster ${name}: its history cannot be shortened: ${messageOf(error)}`)
      }
    }
  }

  #checkBacktrackWindow(name: string): void {
    const { store } = this.#dependencies.records
    const cluster = store.cluster(name)
    const event = cluster && backtrackWindowEvent(cluster, Date.now())
    if (cluster === undefined || event === undefined) return
    store.putCluster({ ...cluster, hasShortBacktrackWindow: event === 'backtrackWindowShort' })
    if (cluster.writer !== null) this.#record(event, 'db', cluster.writer, {})
  }

  /** Deletes history that is older than it has to be kept. To be called every few minutes. */
  async collectExpiredHistory(): Promise<void> {
    const { records, volumes, say } = this.#dependencies
    for (const cluster of records.store.clusters()) {
      const { name, stage, settings, keyProblem } = cluster
      if (stage !== 'live' || keyProblem !== undefined) continue
      try {
        const startMs = Date.now() - keptMs(settings)
        for (const volume of volumesOf(cluster)) await collectHistoryBefore(volumes, volume, startMs)
        this.#checkBacktrackWindow(name)
        if (settings.backtrackSeconds)
          this.#changeRecords.set(cluster.resourceId, await countChangeRecords(volumes, cluster, Date.now()))
      } catch (error) {
        say(`cluster ${name}: its expired history is deleted later: ${messageOf(error)}`)
      }
    }
  }
}
