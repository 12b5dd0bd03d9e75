/**
 * Announces the durable point (VDL) to storage nodes, which need it to write layers and to answer readers. Frames
 * contain it for their own group. Announcements are for groups without writes, and for the end of a burst. None is sent
 * when the last frame contained the same VDL, or the next one will, as it would wake all nodes for nothing.
 */
import type { Durability } from '../../protocol/durability.ts'
import type { GroupIndex, Lsn, VolumeId } from '../../protocol/lsn.ts'
import { ZERO_LSN } from '../../protocol/lsn.ts'
import { encodeVdl } from '../../protocol/message.ts'

const ANNOUNCE_INTERVAL_MS = 10
/** All points are repeated this often, for nodes that missed an announcement. */
const ANNOUNCE_ALL_INTERVAL_MS = 1000
/** The same for each group, if that is longer: at most 30 kB a second for each node. */
const ANNOUNCE_ALL_MS_PER_GROUP = 0.4
/** The same while all points would only be repeated: about a minute at 128 TiB. A node that reconnects is probed at once. */
const REPEAT_ALL_MS_PER_GROUP = 4

export class VdlAnnouncer {
  readonly #volume: VolumeId
  readonly #epoch: number
  readonly #durability: Durability
  readonly #send: (parts: Uint8Array[]) => void
  /** The last record of each group whose announced point has not reached it. */
  readonly #changed = new Map<GroupIndex, Lsn>()
  #announced: Lsn = ZERO_LSN
  #announcedWithAll: Lsn | undefined
  #sequence = 0
  #changedAtMs = 0
  #allAtMs = Number.NEGATIVE_INFINITY

  /** @param send sends a message to all nodes that have a segment of the volume */
  constructor(volume: VolumeId, epoch: number, durability: Durability, send: (parts: Uint8Array[]) => void) {
    this.#volume = volume
    this.#epoch = epoch
    this.#durability = durability
    this.#send = send
  }

  markChanged(group: GroupIndex, last: Lsn): void {
    this.#changed.set(group, last)
  }

  /** Repeats all points with the next tick. */
  announceAll(): void {
    this.#allAtMs = Number.NEGATIVE_INFINITY
  }

  /** Whether all nodes were sent the newest VDL. @param sentVdl as for `tick` */
  isCurrent(sentVdl: Lsn): boolean {
    const { vdl } = this.#durability
    return vdl === this.#announced || vdl <= sentVdl
  }

  /** @param sentVdl the VDL that frames have sent to all nodes, or are about to send */
  tick(nowMs: number, sentVdl: Lsn = ZERO_LSN): void {
    const { vdl } = this.#durability
    const groupMs = vdl === this.#announcedWithAll ? REPEAT_ALL_MS_PER_GROUP : ANNOUNCE_ALL_MS_PER_GROUP
    const allMs = Math.max(ANNOUNCE_ALL_INTERVAL_MS, this.#durability.points().size * groupMs)
    const complete = nowMs - this.#allAtMs >= allMs
    if (!complete && (vdl <= sentVdl || vdl === this.#announced || nowMs - this.#changedAtMs < ANNOUNCE_INTERVAL_MS))
      return
    this.#changedAtMs = nowMs
    if (complete) {
      this.#allAtMs = nowMs
      this.#announcedWithAll = vdl
    }
    const points = complete
      ? [...this.#durability.points()]
      : [...this.#changed.keys()].map((group) => [group, this.#durability.groupPoint(group)] as const)
    // A group stays listed until all of its records are durable: its point still moves, and must then be announced.
    for (const [group, last] of this.#changed)
      if (this.#durability.groupPoint(group) >= last) this.#changed.delete(group)
    this.#announced = vdl
    this.#sequence++
    this.#send([
      encodeVdl({ volume: this.#volume, volumeEpoch: this.#epoch, sequence: this.#sequence, complete, vdl, points }),
    ])
  }
}
