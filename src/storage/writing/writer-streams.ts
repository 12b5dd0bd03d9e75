/**
 * Tells whether the log that a segment lacks is still on its way from the writer. On a slow link, announcements and peers are
 * ahead of the writer's frames for seconds, and gossip would fetch everything a second time. Hot path: one call per append.
 */
import { type Lsn, ZERO_LSN } from '../../protocol/lsn.ts'
import type { Segment } from '../segment/segment.ts'

/** The relay closes the connections of a lost host after the same time. */
const SILENT_MS_MAX = 5000
/** A connection that makes progress may only carry other volumes. A frame of 256 KiB takes 2 s at 1 Mbit/s, if it has the link alone. */
const QUEUED_MS_MAX = 60_000

interface Stream {
  readonly epoch: number
  atMs: number
  /** The writer will not send records up to here any more. */
  sentLsn: Lsn
}

export class WriterStreams {
  readonly #streams = new WeakMap<Segment, Stream>()
  /** When a part of a message last arrived, by connection. */
  readonly #receivedAtMs = new Map<number, number>()

  receiving(connection: number, nowMs: number): void {
    this.#receivedAtMs.set(connection, nowMs)
  }

  connectionClosed(connection: number): void {
    this.#receivedAtMs.delete(connection)
  }

  /**
   * Records an accepted APPEND.
   * @param probedPoint its group's point, if it has no records: the writer probes only when it has sent all that it will send
   */
  noteAppend(segment: Segment, probedPoint: Lsn | undefined, nowMs: number): void {
    const { epoch } = segment.volume.state
    let stream = this.#streams.get(segment)
    if (stream?.epoch !== epoch) {
      stream = { epoch, atMs: nowMs, sentLsn: ZERO_LSN }
      this.#streams.set(segment, stream)
    }
    stream.atMs = nowMs
    if (probedPoint !== undefined && probedPoint > stream.sentLsn) stream.sentLsn = probedPoint
  }

  /** Whether the next records of the segment can be expected from the writer. */
  isDelivering(segment: Segment, nowMs: number): boolean {
    const stream = this.#streams.get(segment)
    const { writer, fencedEpoch } = segment.volume
    if (stream === undefined || writer === undefined || stream.epoch < fencedEpoch) return false
    const hasMissed = segment.waiting > 0 || segment.scl < stream.sentLsn
    if (segment.state !== 'active' || hasMissed || nowMs - stream.atMs >= QUEUED_MS_MAX) return false
    return nowMs - Math.max(stream.atMs, this.#receivedAtMs.get(writer) ?? stream.atMs) < SILENT_MS_MAX
  }
}
