/**
 * A storage node: the eight steps of SIGMOD 2017, section 3.3, on one disk and in one thread.
 *
 * Foreground: receive, append to the hot log, acknowledge with the SCL (`appends.ts`). Background, in slices and only when
 * no message waits: coalesce, flush, merge, collect, scrub (`background-work.ts`). Both: gossip and copies of layers
 * (`repairs.ts`). A node has no vote: it accepts every well-formed record of the right epochs.
 */

import { decodeCall, encodeFailure } from '../../protocol/call-message.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { decodeVdl, MessageType } from '../../protocol/message.ts'
import { FEW_GROUPS_MAX } from '../../protocol/segment-reports.ts'
import { NodeContext } from '../context/node-context.ts'
import type { NodeIdentity } from '../context/node-identity.ts'
import { DEFAULT_NODE_OPTIONS, type NodeOptions } from '../context/node-options.ts'
import type { NodeConfig, NodeDependencies, NodePort } from '../context/node-port.ts'
import { NodeSpace } from '../context/node-space.ts'
import { alignedBuffer } from '../disk/aligned.ts'
import type { Disk } from '../disk/disk.ts'
import type { VolumeEncryption } from '../encryption/volume-encryption.ts'
import { LayerCache } from '../layers/layer-cache.ts'
import { HotLog, type LogPosition } from '../log/hot-log.ts'
import { LogFloor } from '../log/log-floor.ts'
import { Repairs } from '../repair/repairs.ts'
import { CompleteMarks } from '../segment/complete-marks.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentDependencies } from '../segment/segment-dependencies.ts'
import { SegmentTable } from '../segment/segment-table.ts'
import { Appends } from '../writing/appends.ts'
import { BackgroundWork } from '../writing/background-work.ts'
import { EntryReplay } from './entry-replay.ts'
import { LogRecycling } from './log-recycling.ts'
import { NodeCalls } from './node-calls.ts'
import { saveMemory, takeSavedMemory } from './node-memory.ts'
import { Reads } from './reads.ts'
import { SegmentChanges } from './segment-changes.ts'
import { VolumeLocks } from './volume-locks.ts'

export class StorageNode implements NodePort {
  readonly table: SegmentTable
  readonly marks: CompleteMarks
  readonly space: NodeSpace
  readonly work: BackgroundWork
  readonly repairs: Repairs
  readonly changes: SegmentChanges
  readonly #node: NodeContext
  readonly #floor: LogFloor
  readonly #log: HotLog
  readonly #appends: Appends
  readonly #reads: Reads
  readonly #calls: NodeCalls
  readonly locks: VolumeLocks
  readonly #recycling: LogRecycling

  /**
   * Starts a node on a disk, formatting it when it is empty, and replays its log.
   * @throws VolumeError `Corrupt` when what the node promised is lost: it has to be replaced
   */
  constructor(nodeDependencies: NodeDependencies, disk: Disk, config: NodeConfig, options: NodeOptions) {
    const node = new NodeContext(nodeDependencies, disk, config, options)
    this.#node = node
    this.table = new SegmentTable(disk)
    this.marks = new CompleteMarks(disk, this.table)
    const dependencies = this.#segmentDependencies()
    this.table.load(dependencies)
    const { table } = this
    const space = new NodeSpace(disk, options, () => node.now())
    const work = new BackgroundWork(node, table, space)
    this.#floor = LogFloor.load(disk)
    const { log, last } = this.#openLog(dependencies.encryption)
    const onLogged = (segment: Segment): void => {
      work.schedule(segment)
      repairs.onLogged(segment)
    }
    const appends = new Appends(node, { table, log, space, work, onLogged }, last)
    const repairs = new Repairs(node, table, work, appends)
    const changes = new SegmentChanges(node, dependencies, { table, space, work, appends, repairs })
    this.space = space
    this.work = work
    this.repairs = repairs
    this.changes = changes
    this.#log = log
    this.#appends = appends
    this.#reads = new Reads(node, table, dependencies.layerCache, () => work.noteLongRead())
    this.locks = new VolumeLocks(node, dependencies, { table, log, changes })
    this.#calls = new NodeCalls(node, { table, log, space, work, repairs, changes, locks: this.locks })
    this.#recycling = new LogRecycling(node, log, this.#floor, { table, space, work, repairs, locks: this.locks })
    for (const segment of table.all()) changes.watch(segment)
  }

  #segmentDependencies(): SegmentDependencies {
    const { disk, options, identity, encryption } = this.#node
    return {
      disk,
      encryption,
      node: identity.node,
      incarnation: identity.incarnation,
      layerCache: new LayerCache({ bytesMax: options.indexCacheBytes, filesMax: options.openLayersMax }),
      layerBytes: options.layerBytes,
      readLog: (position, keyId) => encryption.log.decryptEntry(keyId, this.#log.read(position)),
      lastLogEntry: () => this.#appends.last,
      needLogFile: (file) => {
        if (file < this.#floor.file) this.#floor.move(file)
      },
      readAncestor: (ancestor, group, block, readPoint) => this.table.readAncestor(ancestor, group, block, readPoint),
      onTrouble: (volume, group) => {
        const segment = this.table.get(volume, group)
        // Repairs start after the log is replayed, and check every segment first.
        if (segment === undefined || this.repairs === undefined) return
        this.repairs.wake(segment)
        this.work.recount(segment)
      },
      onReadPointAhead: (volume, group) => {
        const segment = this.table.get(volume, group)
        if (segment === undefined) return
        // The ancestors are read next, and may be incomplete too.
        for (const each of [segment, ...this.table.ancestorsOf(segment)]) this.repairs.requestGossip(each)
      },
      count: (name) => this.#node.count(name),
    }
  }

  /** Opens the hot log and rebuilds memory from it. Records that are already in layers are skipped. */
  #openLog(encryption: VolumeEncryption): { log: HotLog; last: LogPosition | null } {
    const { disk, options, identity } = this.#node
    const floor = this.#floor
    const replay = new EntryReplay(this.table, encryption.log)
    const kept = takeSavedMemory(disk, this.table, encryption.log)
    let last: LogPosition | null = null
    const { log, damage, isReplayed } = HotLog.open(
      disk,
      {
        nodeTag: Number.parseInt(identity.incarnation.slice(0, 8), 16),
        alignedBuffer,
        pageBytes: options.logPageBytes,
        fileBytes: options.logFileBytes,
        fromFile: floor.file,
        keepFreeBytes: Math.floor(options.reserveBytes / 2),
      },
      (position, bytes) => {
        last = position
        replay.replay(position, bytes)
      },
      kept?.end,
    )
    if (kept !== undefined && !isReplayed) {
      kept.restore()
      this.#node.count('startsWithMemory')
      return { log, last: kept.last }
    }
    const unreadable = replay.finish()
    if (unreadable.size > 0) this.#node.count('logDamage', unreadable.size)
    for (const segment of unreadable) segment.markSuspect()
    if (damage.length > 0) {
      this.#node.count('logDamage', damage.length)
      // Durable before the first append: after that, the damage could be mistaken for a torn tail.
      for (const segment of this.table.all()) segment.markSuspect()
      // The files up to the floor may be gone, and the next ones may have lower numbers.
      if (floor.file > log.currentFile) floor.move(log.currentFile)
    }
    return { log, last }
  }

  get identity(): NodeIdentity {
    return this.#node.identity
  }

  get incarnation(): string {
    return this.#node.identity.incarnation
  }

  get options(): NodeOptions {
    return this.#node.options
  }

  get counters(): Readonly<Record<string, number>> {
    return this.#node.counters
  }

  /** Whether appends are refused because the disk is full. */
  get full(): boolean {
    return this.space.level === 'full'
  }

  get logBytes(): number {
    return this.#log.bytes
  }

  // -------------------------------------------------------------- messages

  receive(connection: number, type: number, body: Uint8Array): void {
    try {
      switch (type) {
        case MessageType.APPEND:
          this.#appends.receive(connection, body)
          break
        case MessageType.READ:
          this.#reads.receive(connection, body)
          break
        case MessageType.VDL:
          this.#announced(connection, body)
          break
        case MessageType.CALL:
          this.#call(connection, body)
          break
        case MessageType.RESULT:
          this.#node.peers.receiveResult(connection, body)
          break
        default:
          this.#node.count('unknownMessages')
      }
    } catch (error) {
      // A damaged or malformed message counts as lost: senders repeat what matters.
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      this.#node.count('badMessages')
    }
  }

  receiving(connection: number): void {
    this.#node.peers.receiving(connection)
    this.#appends.streams.receiving(connection, this.#node.now())
  }

  connectionClosed(connection: number): void {
    this.#node.peers.connectionClosed(connection)
    this.#appends.streams.connectionClosed(connection)
    for (const volume of this.table.volumes.values()) if (volume.writer === connection) volume.writer = undefined
  }

  /** Makes all received records durable, and acknowledges them. */
  commit(): void {
    this.#appends.commit()
  }

  retryReads(): number {
    return this.#reads.retry()
  }

  #announced(connection: number, body: Uint8Array): void {
    const announcement = decodeVdl(body)
    const volume = this.table.volumes.get(announcement.volume)
    const news = volume?.applyAnnouncement(announcement)
    if (volume === undefined || news === undefined) return
    volume.writer = connection
    // The other segments of a large volume catch up when they are read (`Segment.checkReadable`).
    const isBrief = !announcement.complete && this.table.countOf(announcement.volume) > FEW_GROUPS_MAX
    const named = () => announcement.points.flatMap(([group]) => this.table.get(announcement.volume, group) ?? [])
    for (const segment of isBrief ? named() : this.table.of(announcement.volume)) {
      const point = news.points.get(segment.group)
      if (point !== undefined) segment.applyAnnouncement(announcement.vdl, point)
      else if (news.unchangedSince !== undefined) segment.applyUnchanged(news.unchangedSince, announcement.vdl)
    }
  }

  #call(connection: number, body: Uint8Array): void {
    const call = decodeCall(body)
    try {
      this.#node.reply(connection, this.#calls.answer(call))
    } catch (error) {
      if (!(error instanceof VolumeError) || error.family === 'invariant') throw error
      this.#node.reply(connection, encodeFailure(call.request, error))
    }
  }

  // -------------------------------------------------------------- time

  tick(): void {
    this.#node.peers.tick()
    this.locks.tick()
    this.repairs.tick()
    this.#calls.tick()
    this.work.tick()
    if (this.space.update() && !this.full) this.#prepareLog()
    this.#recycling.tick()
  }

  saveMarks(): void {
    this.marks.save()
  }

  get isResting(): boolean {
    return !this.#node.peers.isWaiting && !this.work.isScrubbing && this.repairs.isResting
  }

  /** Allocates the next log file in advance, so that no append has to wait for it. */
  #prepareLog(): void {
    try {
      this.#log.prepare()
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'DiskFull') throw error
      this.space.noteDiskFull()
    }
  }

  /** One slice of background work; true when there is more. */
  background(): boolean {
    if (this.#log.isPreparing) this.#prepareLog()
    return this.work.slice() || this.#log.isPreparing
  }

  /** Shuts down cleanly: the next start continues with the memory of this one. */
  close(): void {
    if (this.#log.end !== undefined) saveMemory(this.#node, this.#log.end, this.#appends.last, this.table.all())
    this.#log.close()
    for (const segment of this.table.all()) segment.layers.close()
  }
}

/** Called by the worker thread and the simulator. */
export const createStorageNode = (
  dependencies: NodeDependencies,
  disk: Disk,
  config: NodeConfig,
  options: NodeOptions = DEFAULT_NODE_OPTIONS,
): NodePort => new StorageNode(dependencies, disk, config, options)
