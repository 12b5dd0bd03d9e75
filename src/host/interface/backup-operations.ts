/** The requests to a host's agent that check backups. Agents of earlier versions lack them. */
import type { IntegrityReport } from '../../engine/interface/integrity-check.ts'
import type { ExaminedInstance } from './advice-operations.ts'

/** The result of a host's check of its backup store. */
export type StoreAccess =
  | { readonly problem: string }
  /** `regions`: those that keep backups there. If there are none, nothing was written. */
  | { readonly problem: null; readonly regions: readonly string[] }

/** The limit of regions that share a store. Their list must fit into the request of a joining host. */
export const STORE_REGIONS_MAX = 256

export interface BackupOperations {
  /** Lists, writes, reads and deletes an object in the store of this host's settings. */
  checkBackupStore: { takes: Readonly<Record<string, never>>; answers: StoreAccess }
  /** Checks the tables and indexes of a temporary cluster, which it changes. It can take hours. */
  checkIntegrity: { takes: ExaminedInstance; answers: IntegrityReport }
}
