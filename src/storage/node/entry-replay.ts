/** Rebuilds the memory of segments from entries of the hot log, in the order in which they were written. */
import { VolumeError } from '../../protocol/errors.ts'
import { decodeAppend } from '../../protocol/message.ts'
import type { LogCipher } from '../encryption/log-cipher.ts'
import type { LogPosition } from '../log/hot-log.ts'
import type { Segment } from '../segment/segment.ts'
import { recordsOfEntry } from '../segment/segment-log.ts'
import type { SegmentTable } from '../segment/segment-table.ts'

export class EntryReplay {
  readonly #table: SegmentTable
  readonly #cipher: LogCipher
  readonly #announcements: (() => void)[] = []
  readonly #damaged = new Set<Segment>()

  constructor(table: SegmentTable, cipher: LogCipher) {
    this.#table = table
    this.#cipher = cipher
  }

  /** @param bytes are valid only during the call */
  replay(position: LogPosition, bytes: Uint8Array): void {
    const { volume, group, vdl, groupPoint } = decodeAppend(bytes)
    const locked = this.#table.locked.get(volume)
    if (locked !== undefined) {
      const segment = locked.segments.find((each) => each.group === group)
      if (segment?.ignores(position) === false) locked.entries.push(position)
      return
    }
    const segment = this.#table.get(volume, group)
    if (segment === undefined) return
    segment.volume.learnVdl(vdl)
    try {
      if (!segment.ignores(position)) {
        const records = recordsOfEntry(this.#cipher.decryptEntry(segment.volume.state.keyId, bytes))
        segment.insert(
          records.filter((record) => record.lsn > segment.flushed),
          position,
        )
      }
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'Corrupt') throw error
      this.#damaged.add(segment)
    }
    if (vdl > 0) this.#announcements.push(() => segment.applyAnnouncement(vdl, groupPoint))
  }

  /** Ends the replay, after the last entry. @returns segments that may have lost log, as entries could not be decrypted */
  finish(): ReadonlySet<Segment> {
    for (const announce of this.#announcements) announce()
    return this.#damaged
  }
}
