/** The resources that an account still owns, so that it cannot be deleted. */

import { Network } from '../../records/network/network.ts'
import { DEFAULT_VPC, defaultGroupId } from '../../records/network/vpc-defaults.ts'
import { parameterGroups } from '../../records/resources/parameter-groups.ts'
import { DEFAULT_SUBNET_GROUP, subnetGroups } from '../../records/resources/subnet-groups.ts'
import { alarmCount } from '../../services/alarms/alarm-records.ts'
import { identities, managedPolicies } from '../../services/iam/identity-records.ts'
import { keyRecords } from '../../services/keys/key-records.ts'
import { secretRecords } from '../../services/secrets/secret-records.ts'
import type { ControlPlane } from '../interface/control-plane.ts'

/** @returns the number of resources of each kind: `2 clusters`, `1 secret` */
export function ownedResources(plane: ControlPlane): string[] {
  const { database, account } = plane
  const network = new Network(plane)
  const counts: readonly (readonly [string, number])[] = [
    ['cluster', plane.clusters().length],
    ['snapshot', plane.snapshots.all().length],
    ['retained backup', plane.retainedBackups().length],
    // Keys of AWS's services, and everything that waits for its deletion, are deleted with the account.
    [
      'key',
      keyRecords(database).filter(({ manager, state }) => manager === 'CUSTOMER' && state.is !== 'PendingDeletion')
        .length,
    ],
    ['secret', secretRecords(database).filter(({ deletionMs }) => deletionMs === null).length],
    ['user', identities(database, 'user').length],
    ['user group', identities(database, 'group').length],
    ['role', identities(database, 'role').length],
    ['policy', managedPolicies(database).length],
    [
      'parameter group',
      (['cluster', 'instance'] as const).flatMap((kind) => parameterGroups(database, kind, [])).length,
    ],
    ['subnet group', subnetGroups(database, []).filter(({ name }) => name !== DEFAULT_SUBNET_GROUP).length],
    [
      'security group',
      network.all('security-group').filter(({ id, vpc }) => id !== defaultGroupId(account, vpc)).length,
    ],
    ['VPC', network.all('vpc').filter(({ id }) => id !== DEFAULT_VPC).length],
    ['alarm', alarmCount(database)],
    ['log group', plane.logGroups.groups().length],
  ]
  return counts.filter(([, count]) => count > 0).map(([kind, count]) => `${count} ${plural(kind, count)}`)
}

const plural = (kind: string, count: number): string => (count === 1 ? kind : `${kind}s`.replace(/cys$/, 'cies'))
