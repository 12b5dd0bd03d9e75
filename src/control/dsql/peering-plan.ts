/** The steps by which two DSQL clusters become peers, and are deleted. Pure. */
import type { MultiRegion, PeerCluster } from '../../records/clusters/dsql-peering.ts'
import type { PeerDescription } from './peering-requests.ts'

export type PeeringStep =
  /** Adds the witness, and then starts the cluster. */
  | { readonly do: 'peer' | 'delete' }
  /** `for`: null if everything is as it should be. */
  | { readonly do: 'wait'; readonly for: string | null }

const names = ({ peer }: PeerDescription, { region, identifier }: PeerCluster): boolean =>
  peer?.region === region && peer.identifier === identifier

/** @returns why a cluster can never become the peer of `self`; undefined: it can, or it is */
export function peerProblem(
  self: PeerCluster,
  witnessRegion: string,
  other: PeerDescription | null,
): string | undefined {
  if (other === null) return 'it does not exist'
  if (other.witnessRegion === null) return 'it was created without a witness Region'
  if (other.witnessRegion !== witnessRegion) return `its witness Region is ${other.witnessRegion}`
  if (other.peer !== null && !names(other, self)) return 'it has another peer'
  return other.isLeaving && !other.isPeered ? 'it is being deleted' : undefined
}

/** @param other the cluster that this one has named; null if it is gone */
export function planPeering(self: PeerCluster, own: MultiRegion, other: PeerDescription | null): PeeringStep {
  const isMutual = other !== null && other.witnessRegion === own.witnessRegion && names(other, self)
  if (own.isLeaving && (!isMutual || other.isLeaving)) return { do: 'delete' }
  // A peer that has started needs this copy of its journal, even if this cluster is to be deleted.
  if (!own.isPeered && isMutual && (other.isPeered || !(own.isLeaving || other.isLeaving))) return { do: 'peer' }
  if (own.isLeaving) return { do: 'wait', for: 'its peer to be deleted' }
  if (own.isPeered) return { do: 'wait', for: null }
  const problem = peerProblem(self, own.witnessRegion, other)
  return {
    do: 'wait',
    for: problem === undefined ? 'its peer to name it' : `its deletion: the peer is unusable, as ${problem}`,
  }
}
