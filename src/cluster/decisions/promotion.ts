/**
 * Chooses the reader to promote: the lowest promotion tier, then the largest instance (Aurora User Guide, "Fault tolerance"), then
 * the one with the writer's pages in its cache, then the one that has replayed most.
 */
import type { EngineKind } from '../../engine/interface/engine.ts'
import type { InstanceRecord } from '../../records/clusters/cluster-records.ts'
import type { Observation } from './availability.ts'
import { memoryBytesOf } from './capacity-target.ts'

/** A reader with more lag would delay its promotion in place, or miss it. */
const WARM_LAG_MS_MAX = 1000

export interface Candidate {
  readonly name: string
  /** 0 to 15 */
  readonly tier: number
  readonly memoryBytes: number
  /** Whether it can be promoted in place with the writer's pages. */
  readonly isWarm: boolean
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
      Number(b.isWarm) - Number(a.isWarm) ||
      comparePositions(b.position, a.position) ||
      (a.name < b.name ? -1 : 1),
  )[0]

const recordedCandidate = (reader: InstanceRecord, seen: Observation['seen']): Candidate => ({
  name: reader.name,
  tier: reader.settings.promotionTier,
  memoryBytes: memoryBytesOf(reader, seen),
  isWarm: seen.get(reader.name)?.report?.promotion !== 'diverged',
  position: null,
})

/** Returns the reader that keeps the writer's pages in its cache. Only one does, as they displace its own. */
export const successorOf = (readers: readonly InstanceRecord[], seen: Observation['seen']): string | undefined =>
  choosePromotion(
    readers.map((each) => recordedCandidate(each, seen)),
    () => 0,
  )?.name

export function candidateOf(
  reader: InstanceRecord,
  successor: string | undefined,
  seen: Observation['seen'],
): Candidate {
  const { position = null, lagMs, promotion } = seen.get(reader.name)?.report ?? {}
  const isWarm = reader.name === successor && promotion === 'possible' && (lagMs ?? 0) <= WARM_LAG_MS_MAX
  return { ...recordedCandidate(reader, seen), isWarm, position }
}
