/** The requests that regions send each other about DSQL clusters in two regions. */
import { parseRegionName } from '../../link/interface/paired-region.ts'
import type { RequestType } from '../../link/interface/region-links.ts'
import type { PeerCluster } from '../../records/clusters/dsql-peering.ts'
import { flag, invalidField, record, text } from '../../system/text/json-fields.ts'

export interface PeerDescription {
  /** null: the cluster is in one region. */
  readonly witnessRegion: string | null
  readonly peer: PeerCluster | null
  readonly isPeered: boolean
  readonly isLeaving: boolean
}

function parseIdentifier(value: unknown, path: string): string {
  const identifier = text(value, path)
  return /^[a-z0-9]{26}$/.test(identifier) ? identifier : invalidField(path, 'the identifier of a DSQL cluster')
}

function parsePeer(value: unknown, path: string): PeerCluster {
  const { region, identifier } = record(value, path)
  return {
    region: parseRegionName(region, `${path}.region`),
    identifier: parseIdentifier(identifier, `${path}.identifier`),
  }
}

function parseDescription(value: unknown): PeerDescription {
  const { witnessRegion, peer, isPeered, isLeaving } = record(value, 'cluster')
  return {
    witnessRegion: witnessRegion === null ? null : parseRegionName(witnessRegion, 'witnessRegion'),
    peer: peer === null ? null : parsePeer(peer, 'peer'),
    ...{ isPeered: flag(isPeered, 'isPeered'), isLeaving: flag(isLeaving, 'isLeaving') },
  }
}

/** Asks about a cluster, given by its identifier. null: it does not exist, or is being deleted. */
export const DESCRIBE_PEER: RequestType<string, PeerDescription | null> = {
  name: 'dsql.peer',
  isForWitnesses: true,
  parseArgument: (value) => parseIdentifier(value, 'identifier'),
  parseResult: (value) => (value === null ? null : parseDescription(value)),
}

/** Asks a region to be the witness of a cluster of the caller and its peer. It can be repeated. */
export const ADD_WITNESS: RequestType<{ readonly identifier: string; readonly peer: PeerCluster }, null> = {
  name: 'dsql.witness',
  isForWitnesses: true,
  logged: (argument) => argument,
  parseArgument(value) {
    const { identifier, peer } = record(value, 'request')
    return { identifier: parseIdentifier(identifier, 'identifier'), peer: parsePeer(peer, 'peer') }
  },
  parseResult: () => null,
}
