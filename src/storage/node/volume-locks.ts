/**
 * Locks the volumes of a node when their data key is withdrawn, and unlocks them when it arrives (`segment/locked-volumes.ts`).
 */
import { VolumeError } from '../../protocol/errors.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { VolumeEncryption } from '../encryption/volume-encryption.ts'
import type { HotLog, LogPosition } from '../log/hot-log.ts'
import type { LockedVolume } from '../segment/locked-volumes.ts'
import type { NodeVolume } from '../segment/node-volume.ts'
import type { SegmentDependencies } from '../segment/segment-dependencies.ts'
import type { SegmentTable } from '../segment/segment-table.ts'
import { EntryReplay } from './entry-replay.ts'
import type { SegmentChanges } from './segment-changes.ts'

/** Log that is moved at once: the node does nothing else meanwhile. */
const MOVED_BYTES = 4 << 20

export interface LockedParts {
  readonly table: SegmentTable
  readonly log: HotLog
  readonly changes: SegmentChanges
}

export class VolumeLocks {
  readonly #node: NodeContext
  readonly #dependencies: SegmentDependencies
  readonly #encryption: VolumeEncryption
  readonly #parts: LockedParts
  /**
   * The version of the keys when the volumes were last checked. The first tick checks them, as a key may have arrived during
   * the start.
   */
  #version = -1

  constructor(node: NodeContext, dependencies: SegmentDependencies, parts: LockedParts) {
    this.#node = node
    this.#dependencies = dependencies
    this.#encryption = dependencies.encryption
    this.#parts = parts
  }

  tick(): void {
    if (this.#version === this.#encryption.version) return
    this.#version = this.#encryption.version
    const { table } = this.#parts
    for (const volume of [...table.volumes.values()])
      if (!this.#encryption.hasKey(volume.state.keyId)) this.lock(volume)
    this.#unlock()
  }

  /** Locks a volume whose key is missing. The tick after the key's arrival unlocks it. */
  lock(volume: NodeVolume): void {
    const { table, changes } = this.#parts
    const entries = new Map<string, LogPosition>()
    for (const segment of table.of(volume.state.volume)) {
      for (const position of segment.log.positionsAbove(segment.flushed))
        entries.set(`${position.file} ${position.offset}`, position)
      changes.release(segment)
    }
    table.lock(this.#dependencies, volume, [...entries.values()])
    this.#node.count('volumesLocked')
  }

  #unlock(): void {
    const { table, changes } = this.#parts
    const ready = [...table.locked.values()].filter(({ volume }) => this.#encryption.hasKey(volume.state.keyId))
    for (const locked of ready) table.unlock(locked)
    const replay = new EntryReplay(table, this.#encryption.log)
    for (const locked of ready)
      for (const position of locked.entries) {
        const entry = this.#read(locked, position)
        if (entry !== undefined) replay.replay(position, entry)
      }
    const unreadable = replay.finish()
    for (const { segments, hasLostLog } of ready)
      for (const segment of segments) {
        if (hasLostLog || unreadable.has(segment)) segment.markSuspect()
        changes.watch(segment)
      }
  }

  /** @returns undefined for a damaged entry: the segments are suspect when they are used again */
  #read(locked: LockedVolume, position: LogPosition): Uint8Array | undefined {
    try {
      return this.#parts.log.read(position)
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'Corrupt') throw error
      this.#node.count('logDamage')
      locked.hasLostLog = true
      return undefined
    }
  }

  /**
   * Writes entries of locked volumes again, encrypted as they are, if they are in files up to `file`, which should be recycled.
   * Continues with the next call.
   */
  moveEntries(file: number): void {
    const { table, log } = this.#parts
    for (const locked of table.locked.values()) {
      const moved: Uint8Array[] = []
      const left: LogPosition[] = []
      let bytes = 0
      for (const position of locked.entries) {
        if (position.file > file || bytes > MOVED_BYTES) left.push(position)
        else {
          const entry = this.#read(locked, position)
          if (entry !== undefined) moved.push(entry)
          bytes += position.length
        }
      }
      if (left.length === locked.entries.length) continue
      locked.entries = [...left, ...log.append(moved.map((entry) => [entry]))]
    }
  }
}
