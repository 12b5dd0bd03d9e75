/**
 * Replaces the regular gossip of a large volume's idle segments by one call to each peer: which of its segments have log above
 * the durable LSN that this node knows? A segment that is complete up to that LSN can lack no other log. A survey proves nothing
 * by itself: it only starts rounds of gossip.
 */
import type { Lsn } from '../../protocol/lsn.ts'
import { FEW_GROUPS_MAX } from '../../protocol/segment-reports.ts'
import type { NodeContext } from '../context/node-context.ts'
import type { NodeVolume } from '../segment/node-volume.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentTable } from '../segment/segment-table.ts'

/** The interval for each segment of the volume, as a peer looks at all of them: about a minute at 128 TiB. */
const SURVEY_MS_PER_SEGMENT = 5

export class VolumeSurveys {
  readonly #node: NodeContext
  readonly #table: SegmentTable
  readonly #onBehind: (segment: Segment) => void
  readonly #latest = new WeakMap<NodeVolume, { readonly above: Lsn; readonly atMs: number }>()
  #nextCheckMs: number

  /** @param onBehind called for a segment of which a peer has more log, or knows a higher VDL */
  constructor(node: NodeContext, table: SegmentTable, onBehind: (segment: Segment) => void) {
    this.#node = node
    this.#table = table
    this.#onBehind = onBehind
    this.#nextCheckMs = node.now() + node.options.gossipMs
  }

  /** Whether surveys find all log that the segment may lack. */
  covers(segment: Segment): boolean {
    const survey = this.#latest.get(segment.volume)
    // Log that is not known to be durable cannot be flushed, and gossip brings the VDL.
    if (survey === undefined || segment.scl > Math.max(segment.volume.vdl, segment.flushed)) return false
    return segment.state === 'active' && segment.isCompleteTo(survey.above)
  }

  tick(): void {
    const nowMs = this.#node.now()
    if (nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + this.#node.options.gossipMs
    for (const [id, volume] of this.#table.volumes) {
      const count = this.#table.countOf(id)
      const lastMs = this.#latest.get(volume)?.atMs ?? Number.NEGATIVE_INFINITY
      if (count <= FEW_GROUPS_MAX) this.#latest.delete(volume)
      else if (nowMs - lastMs >= count * SURVEY_MS_PER_SEGMENT) this.#survey(volume, nowMs)
    }
  }

  #survey(volume: NodeVolume, atMs: number): void {
    const argument = { volume: volume.state.volume, above: volume.durable }
    this.#latest.set(volume, { above: argument.above, atMs })
    /** A segment of a group that both nodes have, by peer. */
    const shared = new Map<string, Segment>()
    for (const segment of this.#table.of(argument.volume))
      for (const { address } of segment.peers()) shared.set(address, segment)
    for (const [address, sharedSegment] of shared)
      this.#node.peers.call(address, 'head', argument, (answer) => {
        if ('error' in answer) return
        if (answer.value.vdl > volume.durable) this.#onBehind(sharedSegment)
        for (const { group, scl } of answer.value.segments) {
          const segment = this.#table.get(argument.volume, group)
          if (segment !== undefined && segment.scl < scl) this.#onBehind(segment)
        }
      })
  }
}
