/** Describes the members of a multi-master cluster, for `borealis status`. Pure. */
import { volumeName } from '../../protocol/lsn.ts'
import { volumeOfMember } from '../../records/clusters/writer-group.ts'
import type { ClusterState } from '../decisions/cluster-state.ts'
import { hasMajority, type Writer, writersOf } from './writers.ts'

export interface MemberStatus {
  readonly instance: string
  readonly state:
    | 'online'
    /** Writes wait, as another member changes the schema. */
    | 'paused'
    | 'changing-schema'
    | 'without-majority'
    | 'joining'
    /** The server runs, and waits for an order. */
    | 'waiting'
    | 'copying'
    | 'offline'
    | 'unknown'
  readonly volume: string | null
  /** Whether snapshots, backups and clones are made from its volume. */
  readonly isBackupSource: boolean
  /** Whether the cluster endpoint leads to it. */
  readonly hasClusterEndpoint: boolean
}

function stateOf(writer: Writer, writers: readonly Writer[]): MemberStatus['state'] {
  const { isKnown, member, report } = writer
  if (!isKnown) return 'unknown'
  if (report === null) return member.data.is === 'missing' || member.data.is === 'branching' ? 'copying' : 'offline'
  if (report.state !== 'online') return report.state === 'outside' ? 'waiting' : 'joining'
  if (!hasMajority(writer, writers)) return 'without-majority'
  const order = report.command?.order.do
  return order === 'pause' ? 'paused' : order === 'write-alone' ? 'changing-schema' : 'online'
}

export function memberStatuses(state: Omit<ClusterState, 'failures' | 'stalled'>): MemberStatus[] {
  const { cluster } = state
  const writers = writersOf({ ...state, failures: new Map(), stalled: new Map() })
  return writers.map((writer) => {
    const volume = volumeOfMember(writer.member)
    return {
      instance: writer.instance.name,
      state: stateOf(writer, writers),
      volume: volume === undefined ? null : volumeName(volume),
      isBackupSource: volume === cluster.volume,
      hasClusterEndpoint: writer.instance.name === cluster.writer,
    }
  })
}
