/** The global clusters in `borealis status` and `/metrics`. */
import { globalEndpointName } from '../../cluster/global-clusters/global-endpoint.ts'
import {
  failoverLoss,
  globalStatus,
  hasNoWriter,
  isSynchronized,
  lacksUpgrade,
} from '../../cluster/global-clusters/global-status.ts'
import type { RegionControl } from '../../control/region-control.ts'
import {
  type GlobalMember,
  type GlobalRecord,
  memberIn,
  membersOf,
  primaryOf,
  secondariesOf,
} from '../../records/global/global-records.ts'
import type { GlobalEndpoints } from '../endpoints/global-endpoints.ts'
import type { GlobalClusterStatus, GlobalMemberStatus } from './region-status.ts'

interface Sources {
  readonly control: RegionControl
  readonly globalEndpoints: GlobalEndpoints
}

/** A region knows the lag of its own secondary, and the primary's region that of all. */
function lagOf({ control }: Sources, record: GlobalRecord, member: GlobalMember): number | null {
  const primary = primaryOf(record)
  if (primary === undefined || member === primary) return null
  if (member.region === control.region) return control.secondaries.progress(member.facts.cluster)?.lagMs ?? null
  const confirmed = control.globals.links.progress(primary.id).find(({ id }) => id === member.id)?.confirmed
  return confirmed == null ? null : Math.max(0, Date.now() - confirmed.timeMs)
}

function stateOf({ control }: Sources, record: GlobalRecord, member: GlobalMember): GlobalMemberStatus['state'] {
  if (!control.globals.isReachable(member.region)) return 'unreachable'
  if (isSynchronized(record, member)) return 'connected'
  if (member === primaryOf(record)) return 'promoting'
  if (lacksUpgrade(record, member)) return 'upgrading'
  const { role, facts } = member
  return role.is === 'secondary' && (role.continuation === null || facts.isReseeding) ? 'copying' : 'rejoining'
}

function lossOf({ control }: Sources, record: GlobalRecord): string | undefined {
  const own = secondariesOf(record).find(({ region }) => region === control.region)
  const dataMs = own && control.secondaries.progress(own.facts.cluster)?.position?.timeMs
  return own && failoverLoss(record, own, primaryOf(record), dataMs)
}

function globalOf(region: Sources, record: GlobalRecord): GlobalClusterStatus {
  const { globals } = region.control
  const primary = primaryOf(record)
  const dnsName = globalEndpointName(record, globals.domain)
  const { addresses: [address = null] = [], port = 0 } = region.globalEndpoints.endpointOf(record) ?? {}
  const isElsewhere = address === null && (primary?.facts.writer?.addresses.length ?? 0) > 0
  const loss = lossOf(region, record)
  return {
    name: record.definition.name,
    kind: record.kind,
    status: globalStatus(record, globals.isReachable),
    term: record.term?.number ?? 0,
    members: membersOf(record).map((member) => ({
      ...{ cluster: member.facts.cluster, region: member.region, role: member === primary ? 'primary' : 'secondary' },
      ...{ state: stateOf(region, record, member), lagMs: lagOf(region, record, member) },
    })),
    ...(hasNoWriter(record) && { hasNoWriter: true }),
    ...(loss !== undefined && { failoverLoss: loss }),
    endpoint: record.kind === 'global' ? { dnsName, address, port: port || null, isElsewhere } : null,
    waitingFor: globals.waitOf(record.id),
  }
}

/** Cross-region replicas are only shown in the regions that take part. */
export const globalsOf = (region: Sources): GlobalClusterStatus[] =>
  region.control.globals
    .all()
    .map(({ record }) => record)
    .filter(({ isDeleted }) => !isDeleted)
    .filter((each) => each.kind === 'global' || (membersOf(each).length > 1 && memberIn(each, region.control.region)))
    .map((record) => globalOf(region, record))
    .sort((a, b) => a.name.localeCompare(b.name))
