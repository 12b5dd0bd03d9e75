/**
 * Deletes the volumes that clusters had before their backtracks, when no backtrack can return to them any more.
 *
 * The current volume usually started from one of them and still reads its blocks. So it first copies these blocks, as clones do
 * when their source is deleted. Volumes that started from another former volume are deleted before that one, so nothing is
 * copied for them.
 */

import { parseVolumeName, type VolumeId } from '../../protocol/lsn.ts'
import type { ClusterRecord, FormerVolume } from '../../records/clusters/cluster-records.ts'
import type { ControlStore } from '../../records/clusters/control-store.ts'
import { messageOf } from '../../system/user-error.ts'
import type { Volumes } from '../../volume/volumes.ts'
import { currentBacktrack } from '../decisions/backtrack.ts'
import { historyStartMs } from './history-retention.ts'
import { detachVolume, removeVolume } from './volume-removal.ts'

/** Each costs memory in all storage nodes, and scripts may backtrack a cluster every few seconds. */
export const FORMER_VOLUMES_MAX = 32
/** A read of an unchanged block looks into each ancestor. */
export const ANCESTORS_MAX = 8

export interface FormerVolumeState extends FormerVolume {
  /** Volumes that started from it. */
  readonly branches: readonly VolumeId[]
}

export type FormerVolumeStep =
  | { readonly do: 'remove'; readonly volume: VolumeId }
  /** The current volume copies everything that it reads from others. */
  | { readonly do: 'detach' }

/**
 * @param former oldest first
 * @param ancestors how many volumes the current one reads from
 * @param startMs the time from which on the history is kept
 * @param canCopy whether there is space for another copy of the data
 * @returns undefined when nothing has to be done
 */
export function planFormerVolumes(
  former: readonly FormerVolumeState[],
  ancestors: number,
  startMs: number,
  canCopy: boolean,
): FormerVolumeStep | undefined {
  const own = new Set(former.map(({ volume }) => volume))
  const isRemovable = ({ branches }: FormerVolumeState): boolean =>
    canCopy ? !branches.some((branch) => own.has(branch)) : branches.length === 0
  const expired = former.findLast((each) => each.untilMs < startMs && isRemovable(each))
  if (expired !== undefined) return { do: 'remove', volume: expired.volume }
  if (ancestors > ANCESTORS_MAX && canCopy) return { do: 'detach' }
  const unused = former.length > FORMER_VOLUMES_MAX ? former.find(({ branches }) => branches.length === 0) : undefined
  return unused && { do: 'remove', volume: unused.volume }
}

export interface FormerVolumesDependencies {
  readonly store: ControlStore
  readonly volumes: Volumes
  /** @returns whether no snapshot needs the volume any more */
  releaseVolume(volume: VolumeId): Promise<boolean>
  /** Whether there is space for another copy of the data. */
  canCopy(): boolean
  /** Whether history is being shortened to free space. Default: no. */
  isScarce?(): boolean
  /** Whether any store has a continuous backup of the volume. Default: no. */
  hasBackup?(volume: VolumeId): boolean
  readonly say: (line: string) => void
}

export class FormerVolumes {
  readonly #dependencies: FormerVolumesDependencies
  /** The last message for each cluster: a node may be away for hours. */
  readonly #problems = new Map<string, string>()

  constructor(dependencies: FormerVolumesDependencies) {
    this.#dependencies = dependencies
  }

  /** Deletes unused volumes. Call it regularly. It takes long when data has to be copied. */
  async removeUnused(): Promise<void> {
    const { store, say } = this.#dependencies
    for (const { name } of store.clusters()) {
      try {
        while (await this.#takeStep(name));
        this.#problems.delete(name)
      } catch (error) {
        const problem = messageOf(error)
        if (this.#problems.get(name) === problem) continue
        this.#problems.set(name, problem)
        say(`cluster ${name}: data from before a backtrack is deleted later: ${problem}`)
      }
    }
  }

  /** @returns whether there may be more to do */
  async #takeStep(name: string): Promise<boolean> {
    const { store, volumes, releaseVolume, canCopy, isScarce, hasBackup } = this.#dependencies
    const cluster = store.cluster(name)
    const { formerVolumes = [] } = cluster ?? {}
    if (
      cluster?.stage !== 'live' ||
      cluster.keyProblem !== undefined ||
      formerVolumes.length === 0 ||
      currentBacktrack(cluster) !== undefined
    )
      return false
    const states = await Promise.all(formerVolumes.map((each) => this.#stateOf(each)))
    // A trimmed volume still has the times between its last change and its replacement, which its backup lacks.
    // That backup may be in a store to which the region will return.
    const completesBackup = !isScarce?.() && formerVolumes.some(({ volume }) => hasBackup?.(volume))
    const startMs = historyStartMs(completesBackup ? { ...cluster, pastSinceMs: 0 } : cluster, Date.now())
    const step = planFormerVolumes(states, await this.#countAncestors(cluster), startMs, canCopy())
    if (step === undefined) return false
    if (step.do === 'detach') {
      await detachVolume(volumes, cluster.volume)
      return true
    }
    if (!(await releaseVolume(step.volume))) return false
    await removeVolume(volumes, step.volume)
    // The cluster may have been renamed or deleted meanwhile.
    const now = store.clusterById(cluster.resourceId)
    if (now === undefined) return false
    store.putCluster({ ...now, formerVolumes: now.formerVolumes?.filter(({ volume }) => volume !== step.volume) ?? [] })
    return true
  }

  async #stateOf(former: FormerVolume): Promise<FormerVolumeState> {
    const { volumes } = this.#dependencies
    // An interrupted call may have deleted it.
    if (!(await volumes.list()).includes(former.volume)) return { ...former, branches: [] }
    const { pins } = await volumes.get(former.volume)
    const branches = pins.flatMap(({ kind, id }) => (kind === 'branch' ? (parseVolumeName(id) ?? []) : []))
    return { ...former, branches }
  }

  async #countAncestors({ volume }: ClusterRecord): Promise<number> {
    const { volumes } = this.#dependencies
    let count = 0
    for (let { parent } = await volumes.get(volume); parent !== null; count++)
      parent = (await volumes.get(parent.volume)).parent
    return count
  }
}
