/** The command line of a member of a cross-region etcd. */
import { formatArguments, TUNING } from '../etcd/etcd-options.ts'
import { stabilizedOption } from '../etcd/etcd-versions.ts'
import { CROSS_REGION_QUOTA_BYTES, type MemberOrder } from '../interface/cross-region-operations.ts'
import { memberName, peerUrl, socketUrl } from '../peers/cross-region-folder.ts'

const crossRegionTuning = (version: string) => ({
  ...TUNING,
  // Followers elect a new leader after 1.5 to 3 s without a heartbeat. That is five round trips between distant continents.
  'heartbeat-interval': 150,
  'election-timeout': 1500,
  // The history includes all that DSQL has trimmed from its journals.
  'auto-compaction-retention': '30s',
  'quota-backend-bytes': CROSS_REGION_QUOTA_BYTES,
  // The sum of both is the number of entries in memory, and those of journals are large.
  'snapshot-count': 500,
  [stabilizedOption(version, 'snapshot-catchup-entries')]: 500,
  // Every request takes a round trip between regions, and would be logged as slow.
  [stabilizedOption(version, 'warning-apply-duration')]: '2s',
})

export function memberArguments({ token, position, initial }: MemberOrder, version: string): string[] {
  const options = {
    name: memberName(position),
    'data-dir': 'data',
    'listen-client-urls': socketUrl('client'),
    'advertise-client-urls': socketUrl('client'),
    'listen-peer-urls': socketUrl('peer'),
    'initial-advertise-peer-urls': peerUrl(position),
    ...crossRegionTuning(version),
  }
  const members = (initial ?? [position]).map((each) => ({ name: memberName(each), peerUrl: peerUrl(each) }))
  return formatArguments(options, { state: initial?.length === 1 ? 'new' : 'existing', members, token })
}
