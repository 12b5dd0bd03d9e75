/** Answers the requests of paired regions about global clusters. A caller only reaches those of its corresponding account. */
import type { Caller } from '../../link/interface/region-links.ts'
import type { GlobalRecord } from '../../records/global/global-records.ts'
import type { GlobalCommands } from './global-commands.ts'
import { COMMAND, DESCRIBE_PRIMARY, DESCRIBE_TAGS, EXCHANGE, OFFER_SOURCE } from './global-requests.ts'
import type { RegionGlobals } from './region-globals.ts'

type PlaneOf = (member: string | undefined) => { readonly account: string; readonly globals: GlobalCommands }

export function serveGlobalRequests(globals: RegionGlobals, planeOf: PlaneOf): void {
  const { links } = globals
  const merge = (record: GlobalRecord, { member, region }: Caller) =>
    globals.merge(planeOf(member).account, record, region.name)
  links.serve(EXCHANGE, merge)
  links.serve(COMMAND, ({ global, command }, caller) =>
    planeOf(caller.member).globals.carryOut(merge(global, caller), command),
  )
  links.serve(DESCRIBE_PRIMARY, (global, caller) =>
    planeOf(caller.member).globals.describePrimary(merge(global, caller)),
  )
  links.serve(OFFER_SOURCE, (cluster, { member }) => planeOf(member).globals.offerSource(cluster))
  links.serve(DESCRIBE_TAGS, (arn, { member }) => planeOf(member).globals.ownTags(arn))
}
