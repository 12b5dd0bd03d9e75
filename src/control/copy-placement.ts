/** Chooses the network for the commands that copy a cluster through the API, which does not show the source's. */
import { findMember } from '../records/accounts/member-accounts.ts'
import { primaryOf } from '../records/global/global-records.ts'
import { closedNetwork, DEFAULT_NETWORK, type NetworkSettings } from '../services/network/copied-network.ts'
import { UserError } from '../system/user-error.ts'
import type { ControlPlane } from './interface/control-plane.ts'
import type { RegionControl } from './region-control.ts'
import { sourceNetwork } from './source-network.ts'

export interface PlannedCopy {
  readonly name: string
  /** The id or name of its account; null: the region's first one. */
  readonly account: string | null
  /** A snapshot, or the primary of a global cluster. */
  readonly source: { readonly snapshotArn: string } | { readonly globalId: string }
}

function snapshotNetwork(plane: ControlPlane, arn: string): NetworkSettings | undefined {
  const [, owner, name = ''] = /:(\d+):cluster-snapshot:(.*)$/.exec(arn) ?? []
  const snapshot =
    owner === plane.account
      ? plane.snapshots.find(name)
      : plane.snapshots.shared().find((each) => each.name === name && each.account === owner)
  if (snapshot === undefined) throw new UserError(`there is no snapshot ${arn}`)
  return sourceNetwork(plane, snapshot.cluster)
}

function secondaryNetwork({ globals }: RegionControl, id: string): NetworkSettings | undefined {
  const global = globals.all().find(({ record }) => record.id === id)
  const primary = global && primaryOf(global.record)
  if (primary === undefined) throw new UserError('the global cluster has no primary cluster')
  return primary.facts.isRestricted ? undefined : DEFAULT_NETWORK
}

/** @throws UserError */
export function placeCopy(
  control: RegionControl,
  { name, account, source }: PlannedCopy,
  say: (line: string) => void,
): NetworkSettings {
  const { accounts } = control
  const { plane } = accounts.of(account === null ? undefined : findMember(accounts.members(), account)?.id)
  const same =
    'globalId' in source ? secondaryNetwork(control, source.globalId) : snapshotNetwork(plane, source.snapshotArn)
  return same ?? plane.transaction(() => closedNetwork(plane, name, say))
}
