/** The arguments and answers of the commands about hosts. */

import type { StoreAccess } from '../../host/interface/backup-operations.ts'
import type { Membership } from '../../host/peers/membership.ts'
import type { SettingHashes } from '../../host/peers/shared-settings.ts'
import type { Stage } from '../../instance/failure-detection/timeouts.ts'
import type { StoreCheck } from './backup-messages.ts'

/** Comes from a machine without a certificate, so the manager checks every field. */
export interface JoinRequest {
  readonly secret: string
  readonly address: string
  readonly port: number
  /** null: the manager chooses. */
  readonly zone: string | null
  /** PEM */
  readonly publicKey: string
  /** Why the machine cannot mount file systems; null if it can. */
  readonly mountProblem: string | null
  /** Whether its settings name an etcd that the user runs. */
  readonly isEtcdExternal: boolean
  /** The release of its etcd. Missing with an external etcd, and in earlier versions. */
  readonly etcdVersion?: string
  /** Whether it can follow the region's preset for failure detection. Missing in earlier versions. */
  readonly hasPresets?: boolean
  /** Whether it can reach hosts with DNS names. Missing in earlier versions. */
  readonly hasDnsNames?: boolean
  /** Whether it takes the place of an unresponsive host with the same address. */
  readonly replaces?: boolean
  /** @see NodeStatus.recordFormat */
  readonly recordFormat?: number
  /** Missing if it has no backup store, and in earlier versions. */
  readonly backupStore?: StoreAccess
  readonly nowMs: number
  readonly settings: SettingHashes
}

export interface JoinAnswer {
  readonly membership: Membership
  /** PEM */
  readonly certificate: string
  readonly authorityCertificate: string
  /** Whether the region keeps its databases in ordinary folders (`host/home/data-place.ts`). */
  readonly isInFolders: boolean
  /** The stage of failure detection with which it starts. Missing in earlier versions. */
  readonly stage?: Stage
  /** Names what does not move to other hosts by itself. */
  readonly notes: readonly string[]
}

/** An entry of `host list --json`, and of `machines` in `status --json`. */
export interface HostStatus {
  readonly name: string
  readonly zone: string
  readonly address: string
  readonly port: number
  readonly state: 'joining' | 'active' | 'draining' | 'silent'
  /** null: it is no manager. */
  readonly manager: 'active' | 'standby' | null
  /** The version of Borealis; null while it is silent. */
  readonly version: string | null
  readonly instances: readonly string[]
  readonly storageNodes: readonly string[]
  /** Missing in a region without a backup store, and in earlier versions. */
  readonly backupStore?: StoreCheck['state']
  readonly problems: readonly string[]
}

export interface HostCommandTypes {
  /** Answers when the region has begun to become one with several hosts. It ends then, and the host starts again. */
  convert: { argument: { readonly address: string; readonly port: number }; result: null }
  /** Answers when the last host of a region has stopped. It starts again as a single machine. */
  revert: { argument: Record<string, never>; result: null }
  /** Answers with a token, which leads to the host on which the command was given. */
  invite: { argument: Record<string, never>; result: string }
  join: { argument: JoinRequest; result: JoinAnswer }
  /** Answers when a new host is in use, and the managers are as they should be. */
  joined: { argument: { readonly host: string }; result: null }
  /** Responds when the host on which it was given has caught up after its start. */
  catchUp: { argument: Record<string, never>; result: null }
  /** Answers when nothing is left on the host, or at once when the draining is cancelled. */
  drainHost: { argument: { readonly host: string; readonly isCancelled: boolean }; result: string }
  /** Answers when the writers of a host have failed over, as far as they have an available reader on another host. */
  handOver: { argument: { readonly host: string }; result: null }
  removeHost: { argument: { readonly host: string }; result: string }
}
