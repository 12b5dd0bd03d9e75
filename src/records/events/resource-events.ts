/** Records events of clusters and instances in the account that owns them. */
import { ownerOf } from '../accounts/owner.ts'
import type { ControlStore } from '../clusters/control-store.ts'
import { type ArnScope, arnOf } from '../names/arn.ts'
import type { EventKind } from './event-catalog.ts'
import { recordEvent } from './event-log.ts'

/** Temporary clusters have no events, as no user sees them. */
export function recordResourceEvent(
  { store, region, account }: ArnScope & { readonly store: ControlStore },
  kind: EventKind,
  of: 'cluster' | 'db',
  name: string,
  details: Readonly<Record<string, string>> = {},
): void {
  const cluster = store.cluster(of === 'cluster' ? name : (store.instance(name)?.cluster ?? ''))
  if (cluster === undefined || cluster.isTemporary === true) return
  const owner = ownerOf({ region, account }, store.database, cluster)
  recordEvent(owner.database, Date.now(), kind, { name, arn: arnOf(owner, of, name) }, details)
}
