/** The decision for a failover that a user has requested. Pure. */
import { refuse } from '../../records/control-plane-error.ts'
import { isAvailable } from './availability.ts'
import { canHandOver, type PromotionState, readerToPromote } from './cluster-plan.ts'
import type { DesiredState } from './cluster-state.ts'
import type { Decision } from './decision.ts'
import { isPaused } from './pause.ts'

/** No reader of a paused cluster runs, so only the tiers decide. */
const pausedReaderToPromote = ({ cluster, instances }: DesiredState): string | undefined =>
  instances
    .filter(({ name }) => name !== cluster.writer)
    .toSorted((a, b) => a.settings.promotionTier - b.settings.promotionTier)[0]?.name

/**
 * A paused cluster resumes with the new writer.
 * @param target the reader to promote; null: the best one
 * @throws ControlPlaneError `ClusterState`, `InstanceNotFound`, `InstanceState`
 */
export function requestedFailover(state: PromotionState, target: string | null): Decision {
  const { cluster, instances, seen } = state
  const chosen = target ?? (isPaused(cluster) ? pausedReaderToPromote(state) : readerToPromote(state)?.name)
  const to = instances.find(({ name }) => name === chosen)
  if (to === undefined && target !== null) refuse('InstanceNotFound', `DBInstance ${target} not found.`)
  if (to === undefined) refuse('ClusterState', `DB cluster ${cluster.name} has no reader that could be promoted.`)
  if (to.name === cluster.writer) refuse('InstanceState', `DB instance ${to.name} is the writer already.`)
  if (!isPaused(cluster) && !isAvailable(to, state)) refuse('InstanceState', `DB instance ${to.name} is not available.`)
  // The writer of a cluster that is pausing may still write its checkpoint.
  const inOrder = isPaused(cluster) || canHandOver(seen.get(cluster.writer ?? ''), state)
  return { kind: 'failover', to: to.name, why: 'it was requested', ...(inOrder ? { inOrder } : {}) }
}
