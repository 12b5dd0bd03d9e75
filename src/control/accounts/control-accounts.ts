/** The accounts of a control plane, with a KMS, secrets and log groups for each. */

import { ClusterPasswords, type ClusterPasswordsOptions } from '../../cluster/reconcile/cluster-passwords.ts'
import type { LogStore } from '../../services/logs/log-store.ts'
import { type SecurityOptions, SecurityServices } from '../../services/security-services.ts'
import type { RegionPlane } from '../interface/control-plane.ts'
import type { ResourceCommandsOptions } from '../resources/resource-commands.ts'
import { AccountPlane, type AccountRegion } from './account-plane.ts'
import { RegionAccounts } from './region-accounts.ts'

export interface ControlAccountsOptions
  extends Omit<ClusterPasswordsOptions, 'scope'>,
    Pick<SecurityOptions, 'rootKey' | 'externalKey'> {
  /** Creates the log groups of a member account. */
  readonly newLogGroups: (member: string) => LogStore
}

export const controlAccounts = (
  region: RegionPlane & AccountRegion,
  options: ControlAccountsOptions & ResourceCommandsOptions,
): RegionAccounts =>
  new RegionAccounts({
    region,
    newSecurity: (scope, keysOf) => {
      const { store, rootKey, externalKey } = options
      const passwords = new ClusterPasswords({ ...options, scope: region })
      return new SecurityServices({ scope, store, rootKey, externalKey, keysOf }, passwords)
    },
    newLogGroups: options.newLogGroups,
    newPlane: (own) => new AccountPlane({ ...options, ...own, region }),
  })
