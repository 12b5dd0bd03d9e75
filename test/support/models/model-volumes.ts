/** The volumes of `cluster-model.ts`: who may write to them, and what they contain. */
import assert from 'node:assert/strict'
import type { VolumeId } from '../../../src/protocol/lsn.ts'

export class ModelVolumes {
  readonly #epochs = new Map<VolumeId, number>()
  readonly #retired = new Set<VolumeId>()
  readonly #held = new Set<VolumeId>()
  readonly #formats = new Map<VolumeId, string>()
  readonly #commits = new Map<VolumeId, number>()
  readonly #converted = new Set<VolumeId>()
  #lastId = 0

  newId(): VolumeId {
    return ++this.#lastId as VolumeId
  }

  /** @returns 0 for a volume that was not opened yet */
  epochOf(volume: VolumeId): number {
    return this.#epochs.get(volume) ?? 0
  }

  /** Fences the present writer. @returns the new epoch; 0 if the volume is retired */
  open(volume: VolumeId): number {
    if (this.#retired.has(volume)) return 0
    this.#epochs.set(volume, this.epochOf(volume) + 1)
    return this.epochOf(volume)
  }

  /** No process can open it any more. */
  retire(volume: VolumeId): void {
    this.open(volume)
    this.#retired.add(volume)
  }

  /** Writers that open it do not write until `release` (`write-hold.ts`). */
  hold(volume: VolumeId): void {
    this.#held.add(volume)
    this.open(volume)
  }

  release(volume: VolumeId): void {
    this.#held.delete(volume)
  }

  acceptsCommits(volume: VolumeId, epoch: number | null): boolean {
    return epoch === this.epochOf(volume) && !this.#held.has(volume)
  }

  commit(volume: VolumeId): void {
    this.#commits.set(volume, this.commitsIn(volume) + 1)
  }

  /** Includes those of the volume that it started from. */
  commitsIn(volume: VolumeId): number {
    return this.#commits.get(volume) ?? 0
  }

  /** The major version of the data. */
  formatOf(volume: VolumeId): string {
    return this.#formats.get(volume) ?? '17'
  }

  /** Repeated, it changes nothing. */
  copy(from: VolumeId, to: VolumeId): void {
    if (this.#commits.has(to)) return
    this.#commits.set(to, this.commitsIn(from))
    this.#formats.set(to, this.formatOf(from))
  }

  /** Begins to upgrade the data. */
  convert(volume: VolumeId, format: string): void {
    assert.notEqual(this.formatOf(volume), format)
    this.#converted.add(volume)
    this.#formats.set(volume, format)
  }

  /** Whether an upgrade has begun. An interrupted one cannot continue. */
  wasConverted(volume: VolumeId): boolean {
    return this.#converted.has(volume)
  }
}
