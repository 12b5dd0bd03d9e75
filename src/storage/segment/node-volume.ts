/**
 * The state of a volume on one node: the epochs that it has promised to respect, truncations, cutoff and pins, and the VDL as
 * far as it is known here. Each promise is on disk, in two copies, before it is given.
 */
import type { Grant, VolumeState } from '../../protocol/calls.ts'
import { invariant, VolumeError } from '../../protocol/errors.ts'
import { type GroupIndex, type Lsn, maxLsn, volumeName, ZERO_LSN } from '../../protocol/lsn.ts'
import type { VdlAnnouncement } from '../../protocol/message.ts'
import type { Disk } from '../disk/disk.ts'
import { readState, writeState } from '../disk/durable-state.ts'

const FOLDER = 'volumes'

interface Stored {
  readonly format: 1
  readonly state: VolumeState
  readonly fencedEpoch: number
}

export class NodeVolume {
  readonly #disk: Disk
  #state: VolumeState
  #fencedEpoch: number
  /** The highest durable point that was announced to this node, directly or by a peer. */
  #vdl: Lsn = ZERO_LSN
  /** The highest other LSN that is known to be durable. It may be inside a record. */
  #durableTo: Lsn = ZERO_LSN
  /** The number and the VDL of the last announcement that has followed its predecessor, or named all groups. */
  #sequence = 0
  #announcedVdl: Lsn = ZERO_LSN
  /** The writer's connection, which is told when gossip makes progress. */
  writer: number | undefined

  private constructor(disk: Disk, state: VolumeState, fencedEpoch: number) {
    this.#disk = disk
    this.#state = state
    this.#fencedEpoch = fencedEpoch
    this.#vdl = state.base
  }

  static create(disk: Disk, state: VolumeState): NodeVolume {
    const volume = new NodeVolume(disk, state, state.epoch)
    volume.#promise(state, state.epoch)
    return volume
  }

  /** All volumes known on a disk. @throws VolumeError `Corrupt` when both copies of one are damaged */
  static load(disk: Disk): NodeVolume[] {
    const names = new Set(disk.list(FOLDER).map((file) => file.split('.')[0] as string))
    const volumes: NodeVolume[] = []
    for (const name of names) {
      const read = readState(disk, FOLDER, name)
      if (read.status === 'absent') continue
      if (read.status === 'damaged')
        throw new VolumeError('Corrupt', `the promises of this node about ${name} are lost: replace the node`)
      const stored = read.value as Stored
      if (stored.format !== 1) {
        throw new VolumeError('UnsupportedFormat', `${FOLDER}/${name} has format ${String(stored.format)}`)
      }
      volumes.push(new NodeVolume(disk, stored.state, stored.fencedEpoch))
    }
    return volumes
  }

  /** Writes to disk first: a promise that cannot be written is not given. @throws VolumeError `DiskFull`: nothing has changed */
  #promise(state: VolumeState, fencedEpoch: number): void {
    const stored: Stored = { format: 1, state, fencedEpoch }
    writeState(this.#disk, FOLDER, volumeName(state.volume), stored)
    this.#state = state
    this.#fencedEpoch = fencedEpoch
  }

  get state(): VolumeState {
    return this.#state
  }

  get fencedEpoch(): number {
    return this.#fencedEpoch
  }

  /** The end of a durable record, at which a recovery can begin to look for the end of the log. */
  get vdl(): Lsn {
    return this.#vdl
  }

  /** Each group's last record up to this LSN was named in an announcement that this node has processed. */
  get announcedVdl(): Lsn {
    return this.#announcedVdl
  }

  /**
   * The LSN up to which the log is known to be durable. Only durable LSNs are pinned or become the cutoff, so a node knows this
   * even if it was restarted after the last writer. It may be between two records.
   */
  get durable(): Lsn {
    const { cutoff, pins } = this.#state
    return pins.reduce(maxLsn, maxLsn(maxLsn(this.#vdl, this.#durableTo), cutoff))
  }

  /** Whether the last opening has found log that is not known to be durable yet, and waits until the members have it. */
  get isRecovering(): boolean {
    return (this.#state.truncations.at(-1)?.from ?? ZERO_LSN) > this.#vdl
  }

  /** Whether appends of this epoch are accepted; otherwise the reason. */
  checkEpoch(epoch: number): 'Ok' | 'StaleVolumeEpoch' | 'UnknownEpoch' {
    if (epoch < this.#fencedEpoch) return 'StaleVolumeEpoch'
    return epoch === this.#state.epoch ? 'Ok' : 'UnknownEpoch'
  }

  /** Promises to refuse every lower epoch. @throws VolumeError `StaleVolumeEpoch` after a promise for a higher one */
  fence(epoch: number): void {
    if (epoch < this.#fencedEpoch) {
      throw new VolumeError('StaleVolumeEpoch', `epoch ${epoch} is fenced by ${this.#fencedEpoch}`)
    }
    if (epoch === this.#fencedEpoch) return
    this.#promise(this.#state, epoch)
  }

  /**
   * Adopts an epoch and its truncations, unless one that is as new is already in force. A promise to a higher epoch
   * stays: peers have to agree on the history even while no writer has the volume.
   * @param forgetLogs called when the truncations do not reach back to the epoch in force, so it is unknown which parts of
   *   older logs were annulled. Called first, so that those logs are not trusted after a crash in between.
   * @returns whether it was newer
   */
  adopt(state: VolumeState, forgetLogs: () => void = () => {}): boolean {
    if (state.epoch <= this.#state.epoch) {
      this.adoptGrant(state)
      return false
    }
    if (state.truncationsFromEpoch > this.#state.epoch + 1) forgetLogs()
    this.#promise({ ...state, ...this.#newer(state) }, Math.max(this.#fencedEpoch, state.epoch))
    this.#sequence = 0
    this.#announcedVdl = ZERO_LSN
    this.writer = undefined
    return true
  }

  /**
   * Adopts a state like `adopt`, for a writer that is about to write under this epoch.
   * @throws VolumeError `StaleVolumeEpoch` when a higher epoch was promised
   */
  seal(state: VolumeState, forgetLogs: () => void = () => {}): boolean {
    if (state.epoch < this.#fencedEpoch) {
      throw new VolumeError('StaleVolumeEpoch', `epoch ${state.epoch} is fenced by ${this.#fencedEpoch}`)
    }
    return this.adopt(state, forgetLogs)
  }

  /** The newer of the current grant and another, by the version of the volume's record. */
  #newer(grant: Grant): Grant {
    const { cutoff, pins, grantVersion } = grant.grantVersion > this.#state.grantVersion ? grant : this.#state
    return { cutoff, pins, grantVersion }
  }

  /** Adopts a newer grant, durably, before anything is collected. */
  adoptGrant(grant: Grant): void {
    if (grant.grantVersion <= this.#state.grantVersion) return
    invariant(
      grant.cutoff >= this.#state.cutoff,
      () => `the cutoff went back from ${this.#state.cutoff} to ${grant.cutoff}`,
    )
    this.#promise({ ...this.#state, ...this.#newer(grant) }, this.#fencedEpoch)
  }

  /** The volume no longer needs its parent. */
  detach(): void {
    if (this.#state.parent === null) return
    this.#promise({ ...this.#state, parent: null }, this.#fencedEpoch)
  }

  /** A peer or the writer has announced that the volume is durable up to here. */
  learnVdl(vdl: Lsn): void {
    this.#vdl = maxLsn(this.#vdl, vdl)
  }

  /** Notes a durable LSN that may be inside a record, such as the start of a branch. */
  learnDurable(at: Lsn): void {
    this.#durableTo = maxLsn(this.#durableTo, at)
  }

  /**
   * Processes an announcement of the writer.
   * @returns the points of the groups that it names, and the LSN since which all other groups are unchanged, if that is
   *   known; undefined for another epoch or an outdated announcement
   */
  applyAnnouncement(
    announcement: VdlAnnouncement,
  ): { points: ReadonlyMap<GroupIndex, Lsn>; unchangedSince: Lsn | undefined } | undefined {
    if (announcement.volumeEpoch !== this.#state.epoch || announcement.sequence <= this.#sequence) return undefined
    const follows = announcement.complete || announcement.sequence === this.#sequence + 1
    // A complete announcement names all groups that have records.
    const since = announcement.complete ? ZERO_LSN : this.#announcedVdl
    if (follows) {
      this.#sequence = announcement.sequence
      this.#announcedVdl = announcement.vdl
    }
    this.learnVdl(announcement.vdl)
    return { points: new Map(announcement.points), unchangedSince: follows ? since : undefined }
  }

  /** @throws VolumeError `ReadPointTooOld` when versions visible at `readPoint` may have been collected */
  checkReadPoint(readPoint: Lsn): void {
    invariant(readPoint >= 0, 'a read point is negative')
    if (readPoint >= this.#state.cutoff || this.#state.pins.includes(readPoint)) return
    throw new VolumeError(
      'ReadPointTooOld',
      `read point ${readPoint} is below the cutoff ${this.#state.cutoff} and not pinned`,
    )
  }

  forget(): void {
    for (const file of this.#disk.list(FOLDER)) {
      if (file.split('.')[0] === volumeName(this.#state.volume)) this.#disk.remove(`${FOLDER}/${file}`)
    }
    this.#disk.syncFolder(FOLDER)
  }
}
