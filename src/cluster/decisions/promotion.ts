/**
 * Chooses the reader to promote: the lowest promotion tier, then the largest instance, then the one that has replayed most
 * (Aurora User Guide, "Fault tolerance").
 */
import type { EngineKind } from '../../engine/interface/engine.ts'

export interface Candidate {
  readonly name: string
  /** 0 to 15 */
  readonly tier: number
  readonly memoryBytes: number
  /** The reader's replication position, which only the engine can interpret; null while unknown. */
  readonly position: string | null
}

export const choosePromotion = (
  candidates: readonly Candidate[],
  comparePositions: EngineKind['comparePositions'],
): Candidate | undefined =>
  candidates.toSorted(
    (a, b) =>
      a.tier - b.tier ||
      b.memoryBytes - a.memoryBytes ||
      comparePositions(b.position, a.position) ||
      (a.name < b.name ? -1 : 1),
  )[0]
