/** The records of DSQL clusters that are in two regions, and of their witnesses (docs/spec/dsql.md#two-regions-and-a-witness). */
import { hash } from 'node:crypto'

export interface PeerCluster {
  readonly region: string
  readonly identifier: string
}

export interface MultiRegion {
  readonly witnessRegion: string
  /** Missing until a request names it. It never changes. */
  readonly peer?: PeerCluster & { readonly arn: string }
  /** Both clusters have named each other, and the witness exists. No instance runs before. */
  readonly isPeered: boolean
  /** Whether its deletion was requested. It goes on until the peer's is too. */
  readonly isLeaving: boolean
}

/** The three regions of a journal. Each of them has the same value. */
export interface Peering {
  /** Sorted by region. */
  readonly peers: readonly [PeerCluster, PeerCluster]
  readonly witnessRegion: string
}

/** A witness is a hidden cluster without instances, whose volume has the third copy of a journal. */
export interface Witness extends Peering {
  /** The member account that corresponds to that of the peers; undefined: the first account. */
  readonly member?: string | undefined
}

export function peeringOf(a: PeerCluster, b: PeerCluster, witnessRegion: string): Peering {
  const plain = ({ region, identifier }: PeerCluster): PeerCluster => ({ region, identifier })
  return { peers: a.region < b.region ? [plain(a), plain(b)] : [plain(b), plain(a)], witnessRegion }
}

interface JournalOwner {
  readonly name: string
  readonly dsql?: { readonly multiRegion?: MultiRegion }
  readonly witnessOf?: Witness
}

/** Returns the regions of the journal of which a cluster of this region has a copy, as a peer or as the witness. */
export function journalPeering({ name, dsql, witnessOf }: JournalOwner, region: string): Peering | undefined {
  const { peer, isPeered, witnessRegion = '' } = dsql?.multiRegion ?? {}
  return (
    witnessOf ??
    (peer !== undefined && isPeered ? peeringOf({ region, identifier: name }, peer, witnessRegion) : undefined)
  )
}

/** The name by which the three copies of a journal find each other. */
export const peeringId = ({ peers, witnessRegion }: Peering): string =>
  hash('sha256', [...peers.flatMap(({ region, identifier }) => [region, identifier]), witnessRegion].join(' ')).slice(
    0,
    32,
  )
