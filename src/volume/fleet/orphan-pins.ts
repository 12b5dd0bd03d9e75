/**
 * Removes pins of branches that do not exist. They remain when a process crashes after pinning the parent and before
 * creating the branch, or after detaching or deleting a branch and before removing its pin. They would keep history
 * forever.
 */
import { VolumeError } from '../../protocol/errors.ts'
import { parseVolumeName, volumeName } from '../../protocol/lsn.ts'
import type { VolumeDependencies } from '../reading/volume-dependencies.ts'
import { changeVolume } from '../records/registry-cells.ts'
import type { VolumeRecord } from '../records/volume-record.ts'
import { removePin } from '../records/volume-retention.ts'
import type { FleetRecords } from './fleet-records.ts'
import { copyAllInherited } from './inherited-data.ts'

/** Much longer than creating a branch takes. */
const ORPHAN_MS = 60_000

export class OrphanPins {
  readonly #dependencies: VolumeDependencies
  readonly #records: FleetRecords
  /** When each pin was first found without its branch, by volume and pin. */
  readonly #missingSinceMs = new Map<string, number>()

  constructor(dependencies: VolumeDependencies, records: FleetRecords) {
    this.#records = records
    this.#dependencies = dependencies
  }

  /** Removes pins that had no branch for a minute. Call it regularly. @returns the number of removed pins */
  async remove(): Promise<number> {
    const records = new Map((await this.#records.volumes()).map(({ record }) => [record.id, record]))
    const now = this.#dependencies.clock.now()
    const missing = new Set<string>()
    let removed = 0
    for (const record of records.values()) {
      for (const pin of record.pins) {
        const branch = pin.kind === 'branch' ? parseVolumeName(pin.id) : undefined
        if (branch === undefined || records.get(branch)?.parent?.volume === record.id) continue
        const key = `${volumeName(record.id)} ${pin.id}`
        missing.add(key)
        const since = this.#missingSinceMs.get(key) ?? now
        this.#missingSinceMs.set(key, since)
        if (now - since < ORPHAN_MS || (await this.#mayReadParent(records.get(branch)))) continue
        await changeVolume(this.#dependencies.registry, record.id, (volume) => removePin(volume, pin.id))
        removed++
      }
    }
    for (const key of this.#missingSinceMs.keys()) if (!missing.has(key)) this.#missingSinceMs.delete(key)
    return removed
  }

  /** Whether a member of a detached branch may still need the pin. */
  async #mayReadParent(branch: VolumeRecord | undefined): Promise<boolean> {
    if (branch === undefined || branch.stage === 'deleting') return false
    try {
      return !(await copyAllInherited(this.#dependencies, branch))
    } catch (error) {
      if (!(error instanceof VolumeError) || error.code !== 'KeyUnavailable') throw error
      return true
    }
  }
}
