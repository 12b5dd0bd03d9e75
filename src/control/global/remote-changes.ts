/** Describes what another region's copy of a global cluster has changed for this region's member, for the log of API calls. Pure. */
import {
  type GlobalRecord,
  isRemoved,
  isSameTerm,
  memberIn,
  membersOf,
  primaryOf,
} from '../../records/global/global-records.ts'

/** @returns undefined if there is no member here, or if the change is only one of the other members' states */
export function remoteChanges(before: GlobalRecord, after: GlobalRecord, region: string): object | undefined {
  const self = memberIn(before, region)
  if (self === undefined || isRemoved(before, self.id)) return undefined
  const missing = (from: GlobalRecord, among: GlobalRecord, verb: string): string[] =>
    membersOf(from)
      .filter(({ id }) => !membersOf(among).some((each) => each.id === id))
      .map(({ facts, region }) => `${verb} ${facts.cluster} in ${region}`)
  const changes = [
    ...missing(after, before, 'added'),
    ...missing(before, after, 'removed'),
    ...(isSameTerm(before.term, after.term) ? [] : [`${after.term?.cause} to ${primaryOf(after)?.region}`]),
    ...(before.definition.revision === after.definition.revision ? [] : ['modified the global cluster']),
  ]
  if (changes.length === 0) return undefined
  return {
    cluster: self.facts.cluster,
    ...(after.kind === 'global' && { globalCluster: after.definition.name }),
    changes,
  }
}
