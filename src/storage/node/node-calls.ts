/** Answers all requests but appends and reads; `protocol/calls.ts` describes them. */

import {
  type Call,
  encodeBlockNumbers,
  encodeDigests,
  encodeResult,
  encodeSummaries,
} from '../../protocol/call-message.ts'
import { checkAncestor, checkGrant, checkGroupConfig, checkVolumeState } from '../../protocol/call-values.ts'
import {
  type Calls,
  checkArgument,
  isMethod,
  isSignedCall,
  type LayerSource,
  type Method,
  type NodeStatus,
  type SegmentReport,
  type StatusCursor,
} from '../../protocol/calls.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, groupIndex, type VolumeId, ZERO_LSN } from '../../protocol/lsn.ts'
import { RECORD_FORMAT } from '../../protocol/record.ts'
import { FEW_GROUPS_MAX } from '../../protocol/segment-reports.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { NodeSpace } from '../context/node-space.ts'
import { changedBlocks } from '../layers/changed-blocks.ts'
import { blocksEnd, blocksOf, digest } from '../layers/digest.ts'
import { lsnAt } from '../layers/wall-clock.ts'
import type { HotLog } from '../log/hot-log.ts'
import { answerHistory } from '../repair/column-source.ts'
import { LayerHolds } from '../repair/layer-holds.ts'
import type { Repairs } from '../repair/repairs.ts'
import type { NodeVolume } from '../segment/node-volume.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'
import type { BackgroundWork } from '../writing/background-work.ts'
import { checkSignature } from './call-signature.ts'
import { ReportChanges } from './report-changes.ts'
import type { SegmentChanges } from './segment-changes.ts'
import type { VolumeLocks } from './volume-locks.ts'

interface Answered<M extends Method> {
  readonly value: Calls[M]['value']
  readonly attachment?: Uint8Array
}

/** Checks of values that are not just numbers and strings. @throws VolumeError `BadRequest` */
const VALUES: { readonly [M in Method]?: (argument: Calls[M]['argument']) => unknown } = {
  seal: ({ state }) => checkVolumeState(state),
  configure: ({ state, config, below }) => [checkVolumeState(state), checkGroupConfig(config), checkAncestor(below)],
  grant: checkGrant,
}

type Handlers = { readonly [M in Method]: (argument: Calls[M]['argument']) => Answered<M> }

/** The most log that one pull returns. */
const PULL_BYTES_MAX = 4 * 1024 * 1024
const PIECE_BYTES_MAX = 4 * 1024 * 1024
const DIGEST_COUNT_MAX = 4096
/** Reads only the data of blocks in layers that were written in the time, so a step can cover more blocks. */
const CHANGES_COUNT_MAX = 65_536

const storedBytes = ({ layers, memory }: Segment): number => layers.fileBytes + memory.bytes

/** The parts of the node that calls use. */
export interface CalledParts {
  readonly table: SegmentTable
  readonly log: HotLog
  readonly space: NodeSpace
  readonly work: BackgroundWork
  readonly repairs: Repairs
  readonly changes: SegmentChanges
  readonly locks: VolumeLocks
}

export class NodeCalls {
  readonly #node: NodeContext
  readonly #table: SegmentTable
  readonly #log: HotLog
  readonly #space: NodeSpace
  readonly #work: BackgroundWork
  readonly #repairs: Repairs
  readonly #changes: SegmentChanges
  readonly #locks: VolumeLocks
  readonly #holds: LayerHolds
  #reportChanges: ReportChanges | undefined

  constructor(node: NodeContext, { table, log, space, work, repairs, changes, locks }: CalledParts) {
    this.#node = node
    this.#table = table
    this.#log = log
    this.#space = space
    this.#work = work
    this.#repairs = repairs
    this.#changes = changes
    this.#locks = locks
    this.#holds = new LayerHolds(() => node.now())
  }

  /** @throws VolumeError that is sent to the caller */
  answer(call: Call): Uint8Array[] {
    const { method } = call
    if (!isMethod(method)) throw new VolumeError('BadRequest', `no such call: ${method}`)
    return this.#dispatch(method, call)
  }

  #dispatch<M extends Method>(method: M, call: Call): Uint8Array[] {
    const argument = checkArgument(method, call.argument)
    VALUES[method]?.(argument)
    if (isSignedCall(method)) {
      const { volume } = 'state' in argument ? argument.state : (argument as Calls['drop']['argument'])
      checkSignature(this.#table.stateOf(volume)?.orderKey, method, call.argument, call.proof)
    }
    const answered = this.#handlers[method](argument)
    return encodeResult(call.request, answered.value, answered.attachment)
  }

  tick(): void {
    this.#holds.expire()
  }

  #volume(id: VolumeId): NodeVolume {
    const volume = this.#table.volumes.get(id)
    this.#table.locked.check(id)
    if (volume === undefined) throw new VolumeError('UnknownSegment', 'the volume is not known here')
    return volume
  }

  /** @throws VolumeError unless caller and segment agree on both epochs */
  #peerSegment(argument: {
    volume: VolumeId
    group: GroupIndex
    volumeEpoch: number
    membershipEpoch: number
  }): Segment {
    const segment = this.#table.need(argument.volume, argument.group)
    const { epoch } = segment.volume.state
    if (argument.volumeEpoch !== epoch) {
      const code = argument.volumeEpoch < epoch ? 'StaleVolumeEpoch' : 'UnknownEpoch'
      throw new VolumeError(code, `volume epoch ${argument.volumeEpoch}, here ${epoch}`)
    }
    if (argument.membershipEpoch !== segment.config.epoch) {
      throw new VolumeError(
        'StaleMembership',
        `membership epoch ${argument.membershipEpoch}, here ${segment.config.epoch}`,
      )
    }
    return segment
  }

  /** Logs cannot be cut without their key, which may be back before the next tick. Unlocking replays them without annulled records. */
  #applySeal(volume: NodeVolume): void {
    try {
      this.#changes.applySeal(volume)
    } catch (error) {
      if (error instanceof VolumeError && error.code === 'KeyUnavailable') this.#locks.lock(volume)
      throw error
    }
  }

  #awaitedSegments(volume: VolumeId, awaited: unknown): Segment[] {
    const all = this.#table.of(volume)
    if (all.length <= FEW_GROUPS_MAX || !Array.isArray(awaited)) return all
    const groups = new Set(awaited)
    return all.filter(({ group }) => groups.has(group))
  }

  /** A caller waits for the segment's SCL. Regular gossip may be minutes away. */
  #catchUp(segment: Segment | undefined, scl: unknown): void {
    if (segment !== undefined && typeof scl === 'number' && segment.scl < scl) this.#repairs.requestGossip(segment)
  }

  #headReports({ volume, group, above }: Calls['head']['argument']): SegmentReport[] {
    const segments = typeof group === 'number' ? [this.#table.get(volume, group)] : this.#table.of(volume)
    const isWanted = ({ scl }: Segment): boolean => typeof above !== 'number' || scl > above
    return segments.filter((each): each is Segment => each !== undefined && isWanted(each)).map((each) => each.report())
  }

  #statusReports(
    volume: VolumeId,
    since: StatusCursor | undefined,
  ): { segments: SegmentReport[]; segmentCount?: number } {
    const segmentCount = this.#table.countOf(volume)
    if (segmentCount > FEW_GROUPS_MAX) this.#reportChanges ??= new ReportChanges(this.#node.random())
    if (this.#reportChanges === undefined) return { segments: this.#table.reports(volume) }
    return { segments: this.#reportChanges.since(since, this.#table.of(volume)), segmentCount }
  }

  /** Answers from a segment's log. A segment whose log is damaged starts again from its layers. */
  #fromLog<T>(segment: Segment, answer: () => T): T {
    let answered: T | undefined
    this.#changes.withLog(segment, () => {
      answered = answer()
    })
    if (answered === undefined) throw new VolumeError('SuspectSegment', 'the log of this segment is damaged')
    return answered
  }

  /** Answers from a segment's blocks, and notes damage that is found there. */
  #fromBlocks<T>(segment: Segment, answer: () => T): T {
    try {
      return answer()
    } catch (error) {
      if (error instanceof VolumeError && error.code === 'Corrupt') segment.noteDamage(error)
      throw error
    }
  }

  readonly #handlers: Handlers = {
    fence: ({ volume: id, epoch }) => {
      const volume = this.#volume(id)
      volume.fence(epoch)
      this.#changes.applyFence(volume)
      return { value: { vdl: volume.vdl, segments: this.#table.reports(id) } }
    },

    seal: ({ state, awaited }) => {
      const volume = this.#volume(state.volume)
      if (volume.seal(state, () => this.#changes.forgetLogs(state.volume))) this.#applySeal(volume)
      // A repeated call waits for records that only some members have. The round of gossip that began with the first call may
      // have ended before those members were sealed, and the next one is seconds away.
      else for (const segment of this.#awaitedSegments(state.volume, awaited)) this.#repairs.requestGossip(segment)
      return { value: { segments: this.#table.reports(state.volume) } }
    },

    summaries: ({ volume, group, above }) => {
      const segment = this.#table.need(volume, group)
      return this.#fromLog(segment, () => {
        const [first] = segment.records(above, 1)
        return {
          value: { scl: segment.scl, after: first?.prevGroup ?? segment.scl },
          attachment: encodeSummaries(segment.summaries(above)),
        }
      })
    },

    configure: ({ state, config, incarnation, create, below }) => {
      if (incarnation !== this.#node.identity.incarnation) {
        throw new VolumeError('WrongIncarnation', 'the member lost its disk, and this node has replaced it')
      }
      let volume = this.#table.volumes.get(state.volume)
      if (volume === undefined) volume = this.#table.addVolume(state)
      else if (volume.adopt(state, () => this.#changes.forgetLogs(state.volume))) this.#applySeal(volume)
      let segment = this.#table.get(state.volume, config.group)
      const own = config.members.find((member) => member.incarnation === incarnation)
      // The node is no longer a member, or was removed and became a member of the other kind without being told in between.
      if (segment !== undefined && config.epoch > segment.config.epoch && own?.kind !== segment.kind) {
        this.#changes.remove(segment)
        segment = undefined
      }
      if (own === undefined) return { value: null }
      if (segment === undefined) segment = this.#changes.add(volume, config, below, !create)
      else {
        segment.adopt(config)
        if (below === null && segment.below !== null && state.parent === null) {
          // It has joined during the branch's detach, or missed it: other members have the blocks that it lacks, or the parent.
          if (segment.kind === 'tail') segment.markDetached()
          else if (segment.peers().length === 0) this.#work.requestMaterialise(segment)
          else this.#repairs.rebuildForInherited(segment)
        }
      }
      return { value: segment.report() }
    },

    pull: (argument) => {
      const segment = this.#peerSegment(argument)
      return this.#fromLog(segment, () => {
        const { from, bytesMax } = argument
        const records =
          from >= segment.log.from && bytesMax > 0 ? segment.records(from, Math.min(bytesMax, PULL_BYTES_MAX)) : []
        return {
          attachment: Buffer.concat(Array.from(records, ({ encoded }) => encoded)),
          value: {
            report: segment.report(),
            vdl: segment.volume.vdl,
            logFrom: segment.log.from,
            isFetching: this.#repairs.isFetching(segment),
          },
        }
      })
    },

    layers: (argument) => {
      const segment = this.#peerSegment(argument)
      if (segment.kind !== 'full' || !segment.isWhole) {
        const how = segment.state === 'active' ? 'damaged' : segment.state
        throw new VolumeError('SuspectSegment', `a ${how} ${segment.kind} segment cannot be a source`)
      }
      if (segment.flushed < argument.atLeast) {
        this.#work.requestFlush(segment)
        throw new VolumeError('Conflict', `flushed up to ${segment.flushed}, but ${argument.atLeast} is needed`)
      }
      this.#fromBlocks(segment, () => this.#holds.hold(segment))
      const { cutoff, pins, grantVersion } = segment.volume.state
      const source: LayerSource = {
        grant: { cutoff, pins, grantVersion },
        flushed: segment.flushed,
        completeTo: segment.flushed,
        below: segment.below,
        layers: segment.layers.toManifest(),
      }
      return { value: source }
    },

    layerBytes: ({ volume, group, layer, offset, length }) => {
      const segment = this.#table.need(volume, group)
      try {
        const attachment = this.#holds.read(segment, layer, offset, Math.min(length, PIECE_BYTES_MAX))
        return { value: { bytes: attachment.length }, attachment }
      } catch (error) {
        // Verifying finds out which blocks the disk cannot read.
        if (error instanceof VolumeError && error.code === 'Corrupt') this.#work.requestVerify(segment, layer)
        throw error
      }
    },

    verify: ({ volume, group, layer }) => {
      this.#work.requestVerify(this.#table.need(volume, group), layer)
      return { value: {} }
    },

    history: (argument) => {
      const segment = this.#peerSegment(argument)
      this.#catchUp(segment, argument.upTo)
      return answerHistory(segment, argument, (error) => segment.noteDamage(error))
    },

    grant: ({ volume, ...grant }) => {
      this.#volume(volume).adoptGrant(grant)
      for (const segment of this.#table.of(volume)) this.#work.scheduleInTurn(segment)
      return { value: {} }
    },

    head: (argument) => {
      const volume = this.#volume(argument.volume)
      if (argument.group !== undefined)
        this.#catchUp(this.#table.get(argument.volume, argument.group), argument.awaitedScl)
      return {
        value: {
          vdl: volume.durable,
          epoch: volume.fencedEpoch,
          incarnation: this.#node.identity.incarnation,
          segments: this.#headReports(argument),
        },
      }
    },

    lsnAt: ({ volume, wallClockMs }) => {
      const segment = this.#table.need(volume, groupIndex(0))
      segment.checkReadable(ZERO_LSN, null)
      const found = this.#fromBlocks(segment, () => {
        let newest = lsnAt(segment.blocks, wallClockMs)
        // The newest may not be durable yet.
        while (newest !== undefined && newest.lsn > segment.completeTo)
          newest = lsnAt(segment.blocks, newest.wallMs - 1)
        return newest
      })
      return { value: { lsn: found?.lsn ?? null, wallClockMs: found?.wallMs ?? null } }
    },

    digest: ({ volume, group, readPoint, block, count }) => {
      const segment = this.#table.need(volume, group)
      segment.checkReadable(readPoint, null)
      segment.volume.checkReadPoint(readPoint)
      if (count === 0 && segment.below === null)
        return { value: { next: block < blocksEnd(segment.blocks) ? block : null }, attachment: encodeDigests([]) }
      const end = block + Math.min(count, DIGEST_COUNT_MAX)
      const parentBlocks = this.#table
        .readableAncestors(segment, readPoint)
        .flatMap(({ segment: ancestor }) =>
          this.#fromBlocks(ancestor, () => [...blocksOf(ancestor.blocks, block, end)]),
        )
      const blocks = this.#fromBlocks(segment, () => [...digest(segment.blocks, readPoint, block, end, parentBlocks)])
      return {
        value: { next: end < segment.volume.state.blocksPerGroup ? end : null },
        attachment: encodeDigests(blocks),
      }
    },

    changes: ({ volume, group, after, readPoint, block, count }) => {
      const segment = this.#table.need(volume, group)
      segment.checkReadable(readPoint, null)
      segment.volume.checkReadPoint(readPoint)
      const end = block + Math.min(count, CHANGES_COUNT_MAX)
      const found = new Set<number>()
      const ancestors = this.#table.readableAncestors(segment, readPoint, after)
      for (const { segment: each, upTo } of [{ segment, upTo: readPoint }, ...ancestors]) {
        for (const changed of this.#fromBlocks(each, () => changedBlocks(each.blocks, after, upTo, block, end)))
          found.add(changed)
      }
      return {
        value: { next: end < segment.volume.state.blocksPerGroup ? end : null },
        attachment: encodeBlockNumbers([...found].sort((a, b) => a - b)),
      }
    },

    drop: ({ volume }) => {
      this.#changes.dropVolume(volume)
      return { value: {} }
    },

    materialise: ({ volume, group }) => {
      const segment = this.#table.need(volume, group)
      if (segment.kind === 'full' && segment.below !== null) this.#work.requestMaterialise(segment)
      return { value: { done: segment.kind !== 'full' || segment.below === null } }
    },

    status: ({ since }) => {
      const node = this.#node
      const value: NodeStatus = {
        node: node.identity.node,
        incarnation: node.identity.incarnation,
        zone: node.identity.zone,
        state: this.#space.level === 'full' ? 'full' : 'ready',
        space: this.#space.level,
        isOverloaded: this.#work.isOverloaded,
        compactionBacklog: this.#work.compactionBacklog(),
        applyDelayMs: this.#work.applyDelayMs,
        freeBytes: this.#node.disk.freeBytes(),
        recordFormat: RECORD_FORMAT,
        logBytes: this.#log.bytes,
        memoryBytes: this.#work.memoryBytes,
        volumes: [...this.#table.volumes].map(([volume, { vdl, fencedEpoch, state }]) => ({
          volume,
          vdl,
          epoch: fencedEpoch,
          epochInForce: state.epoch,
          ...this.#statusReports(volume, since),
          bytes: this.#table.of(volume).reduce((sum, segment) => sum + storedBytes(segment), 0),
        })),
        ...(this.#reportChanges && { cursor: this.#reportChanges.cursor }),
        counters: node.counters,
      }
      return { value }
    },

    space: () => ({ value: { level: this.#space.level, freeBytes: this.#node.disk.freeBytes() } }),
  }
}
