/**
 * The commands with which a cluster becomes a secondary, or stops being one. Each records a decision and can be repeated;
 * `region-secondaries.ts` carries it out, and the cluster's record shows how far that is (`cluster/decisions/secondary.ts`).
 */
import type { SourcePoint, Takeover } from '../../backup/secondary/piece-source.ts'
import { currentBacktrack } from '../../cluster/decisions/backtrack.ts'
import { hasStoppedWriting, isReceiving, type SecondaryDecision } from '../../cluster/decisions/secondary.ts'
import { type DecisionContext, recordDecision } from '../../cluster/reconcile/record-decision.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import type { SecondarySource } from '../../records/clusters/secondary.ts'
import { refuse } from '../../records/control-plane-error.ts'
import type { Volumes } from '../../volume/volumes.ts'

export interface SecondaryCommandsDependencies extends DecisionContext {
  readonly volumes: Volumes
  /** Called when the record of a cluster has changed. */
  wake(cluster: string): void
}

const refuseState = ({ name }: ClusterRecord, problem: string): never =>
  refuse('ClusterState', `DB cluster ${name} ${problem}.`)

/** The volume of a primary must not change while its end is looked for. */
function checkSteady(cluster: ClusterRecord): void {
  if (cluster.upgrade !== undefined) refuseState(cluster, 'is being upgraded')
  if (currentBacktrack(cluster) !== undefined) refuseState(cluster, 'is being backtracked')
  if (cluster.isRestoring === true) refuseState(cluster, 'is still being restored')
}

/** All commands throw ControlPlaneError `ClusterNotFound`, `ClusterState`. */
export class SecondaryCommands {
  readonly #dependencies: SecondaryCommandsDependencies

  constructor(dependencies: SecondaryCommandsDependencies) {
    this.#dependencies = dependencies
  }

  #find(name: string): ClusterRecord {
    const cluster = this.#dependencies.store.cluster(name) ?? refuse('ClusterNotFound', `DBCluster ${name} not found.`)
    return cluster.stage === 'deleting' ? refuseState(cluster, 'is being deleted') : cluster
  }

  protected decide(cluster: ClusterRecord, decision: SecondaryDecision): void {
    const { store, wake } = this.#dependencies
    recordDecision(this.#dependencies, { cluster, instances: store.instancesOf(cluster.name) }, decision)
    wake(cluster.name)
  }

  /**
   * Gives a secondary another source, or demotes a primary. What a primary has behind the takeover is kept as a cluster of its own.
   * @param takeover how the source became the primary; null when that is unknown
   */
  follow(name: string, source: SecondarySource, term: number, takeover: Takeover | null): void {
    const cluster = this.#find(name)
    const { secondary } = cluster
    const isPrimary = secondary === undefined || hasStoppedWriting(secondary.state)
    if (secondary?.state.is === 'promoting') refuseState(cluster, 'is being promoted')
    const known = (isPrimary ? cluster.takeover?.term : secondary.term) ?? 0
    if (term < known) refuseState(cluster, `is in term ${known}, and cannot follow the primary of term ${term}`)
    if (!isPrimary && term === known && source.clusterId === secondary.source.clusterId) return
    if (isPrimary) checkSteady(cluster)
    if (isPrimary && cluster.stage === 'creating') refuseState(cluster, 'is being created')
    this.decide(cluster, { kind: 'follow-source', source, term, takeover, volume: this.#dependencies.volumes.newId() })
  }

  /**
   * Makes a secondary an ordinary cluster. Its record then has `takeover` instead of `secondary`, and a reader becomes the writer.
   * @param term the one that begins
   * @param until the point of the source that it must have before; null: what it has now
   * @param isSwitchover the former primary has stopped, and the secondary has confirmed all of its data
   */
  promote(name: string, term: number, until: SourcePoint | null, isSwitchover = false): void {
    const cluster = this.#find(name)
    const state = cluster.secondary?.state
    if (state?.is === 'promoting' || (state === undefined && cluster.takeover?.term === term)) return
    if (state === undefined) refuseState(cluster, 'is not a secondary')
    else if (!isReceiving(state)) refuseState(cluster, 'is still becoming a secondary')
    else if (!cluster.hasData || (state.is === 'copying' && until !== null))
      refuseState(cluster, 'has not received its base backup yet')
    this.decide(cluster, { kind: 'promote', term, until, isSwitchover })
  }

  /**
   * Ends the writing of a primary for a switchover. Its state becomes `stopped`, with the end of its log. `follow` or `cancel` follows.
   * @param source the cluster that is to take over
   */
  stopWriting(name: string, source: SecondarySource, term: number): void {
    const cluster = this.#find(name)
    if (cluster.secondary !== undefined && hasStoppedWriting(cluster.secondary.state)) return
    if (cluster.secondary !== undefined) refuseState(cluster, 'is a secondary')
    if (cluster.stage === 'creating' || !cluster.hasData) refuseState(cluster, 'has no data yet')
    checkSteady(cluster)
    this.decide(cluster, { kind: 'stop-writing', source, term })
  }

  /** Records the engine version of a secondary's source, which its status depends on. */
  noteSourceVersion(name: string, sourceVersion: string): void {
    const { store, wake } = this.#dependencies
    const cluster = store.cluster(name)
    if (
      cluster?.secondary === undefined ||
      (cluster.secondary.sourceVersion ?? cluster.engineVersion) === sourceVersion
    )
      return
    store.putCluster({ ...cluster, secondary: { ...cluster.secondary, sourceVersion } })
    wake(name)
  }

  /**
   * Withdraws `stopWriting`, or a `promote` that still waits for its point. In other states it does nothing.
   * @param wasReplaced another cluster may have been the primary meanwhile
   */
  cancel(name: string, wasReplaced = false): void {
    const cluster = this.#find(name)
    const state = cluster.secondary?.state
    if (state !== undefined && (hasStoppedWriting(state) || state.is === 'finishing'))
      this.decide(cluster, { kind: 'switchover-cancelled', wasReplaced })
  }
}
