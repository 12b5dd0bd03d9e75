/**
 * A lease from storage: the time until which a process may serve a volume to clients (docs/spec/volume.md, "Storage leases").
 * The holder probes the members of the volume's first group. A round renews the lease, counted from when it was sent, if
 *
 * - a write quorum answers with the holder's membership and no higher volume epoch, or
 * - a read quorum answers, and then the registry has no higher epoch.
 *
 * A read quorum alone proves nothing: another one may have replaced its members, and may serve the next writer.
 */

import { VolumeError } from '../../protocol/errors.ts'
import type { GroupConfig } from '../../protocol/group.ts'
import { type LeaseTerms, READER_TERMS } from '../../protocol/lease-terms.ts'
import { groupIndex, type Lsn, type VolumeId } from '../../protocol/lsn.ts'
import { readVolume } from '../records/registry-cells.ts'
import { checkLive } from '../records/volume-changes.ts'
import { probeGroup, type Round } from './lease-round.ts'
import { GroupLocator } from './read-blocks.ts'
import type { VolumeDependencies } from './volume-dependencies.ts'

export const LEASE_GROUP = groupIndex(0)

/** The registry is asked when this many rounds in a row have had no write quorum. */
const MISSED_ROUNDS_MAX = 2

export interface LeaseHolder {
  /** The clock of the lease. It must count the time in which the machine is suspended. */
  now(): number
  /** The lease lasts until this time. Each call has a later one. */
  renewed(untilMs: number): void
  /** Another process has opened the volume, or it is being deleted. The lease is not renewed any more. */
  fenced(): void
}

export interface LeasedVolume {
  readonly id: VolumeId
  /** A writer's epoch. Infinity for a reader, which no opening fences. */
  readonly epoch: number
  /** Returns the volume that has the first group, which may be an ancestor, and the group's membership. */
  group(): { readonly volume: VolumeId; readonly config: GroupConfig }
  /** Reads these from the registry again. */
  refresh(): Promise<void>
}

export class StorageLease {
  readonly #dependencies: VolumeDependencies
  readonly #volume: LeasedVolume
  readonly #terms: LeaseTerms
  readonly #holder: LeaseHolder
  #untilMs = Number.NEGATIVE_INFINITY
  #missedRounds = 0
  #isStopped = false

  constructor(dependencies: VolumeDependencies, volume: LeasedVolume, terms: LeaseTerms, holder: LeaseHolder) {
    this.#dependencies = dependencies
    this.#volume = volume
    this.#terms = terms
    this.#holder = holder
  }

  /** Renews the lease until `stop`, or until the holder is fenced. There is none before the first call of `renewed`. */
  async run(): Promise<void> {
    for (; !this.#isStopped; await this.#dependencies.pause(this.#terms.probeMs)) this.#probe()
  }

  stop(): void {
    this.#isStopped = true
  }

  /** The group that the next round probes, with the holder's epoch. */
  get target(): Pick<Round, 'volume' | 'config' | 'epoch'> {
    return { ...this.#volume.group(), epoch: this.#volume.epoch }
  }

  #probe(): void {
    let needsRegistry = this.#missedRounds++ >= MISSED_ROUNDS_MAX
    // The length of the lease can change, and must be read after the clock.
    const round: Round = { ...this.target, sentAtMs: this.#holder.now(), leaseMs: this.#terms.leaseMs }
    // The members may have changed.
    if (needsRegistry) this.#volume.refresh().catch((error: unknown) => this.#failed(error))
    probeGroup(this.#dependencies.client, round, {
      onWriteQuorum: () => {
        this.#missedRounds = 0
        this.#renew(round)
      },
      onReadQuorum: () => {
        if (needsRegistry) this.#confirm(round).catch((error: unknown) => this.#failed(error))
        needsRegistry = false
      },
      onFenced: () => this.#fence(),
    })
  }

  /** An opening claims its epoch in the registry first, so one that is not there yet will end after the round was sent. */
  async #confirm(round: Round): Promise<void> {
    const { record } = await readVolume(this.#dependencies.registry, this.#volume.id)
    checkLive(record)
    if (record.epoch > this.#volume.epoch) this.#fence()
    else this.#renew(round)
  }

  #renew({ sentAtMs, leaseMs }: Round): void {
    const untilMs = sentAtMs + leaseMs
    if (this.#isStopped || untilMs <= this.#untilMs) return
    this.#untilMs = untilMs
    this.#holder.renewed(untilMs)
  }

  /** Ignores other errors, as the next round tries again. */
  #failed(error: unknown): void {
    if (error instanceof VolumeError && error.code === 'NotFound') this.#fence()
  }

  #fence(): void {
    if (this.#isStopped) return
    this.stop()
    this.#holder.fenced()
  }
}

/** Creates the lease of a process that reads a volume at an LSN. @throws VolumeError `NotFound`, and errors of the registry */
export async function readerLease(
  dependencies: VolumeDependencies,
  id: VolumeId,
  at: Lsn,
  holder: LeaseHolder,
  terms = READER_TERMS,
): Promise<StorageLease> {
  const locate = async () => {
    const location = await (await GroupLocator.load(dependencies, id)).locate(dependencies, LEASE_GROUP, at)
    if (location === undefined) throw new VolumeError('NotFound', 'the volume has no protection group')
    return location
  }
  let location = await locate()
  const refresh = async (): Promise<void> => {
    location = await locate()
  }
  const volume = { id, epoch: Number.POSITIVE_INFINITY, group: () => location, refresh }
  return new StorageLease(dependencies, volume, terms, holder)
}
