/** The arguments and answers of the commands about continuous backups. */
import type { PassedVerification } from '../../jobs/verification/verification-records.ts'

/** Whether a host can use the backup store. */
export interface StoreCheck {
  readonly host: string
  /** `unchecked`: the first check has not ended, the host is unresponsive, or it runs an earlier version. */
  readonly state: 'ok' | 'failed' | 'unchecked'
  readonly problem: string | null
}

/** An entry of `backup list --json`. Times are in ISO 8601. */
export interface ClusterBackup {
  readonly cluster: string
  /** The time up to which the store has all changes; null while it has no base backup. */
  readonly restorable: string | null
  /** The last verification that has passed. */
  readonly verified: {
    readonly time: string
    readonly durationSeconds: number
    readonly restoreSeconds: number
  } | null
  /** Why the last verification has failed; null if it has passed, or there was none. */
  readonly problem: string | null
  readonly isVerifying: boolean
}

export interface BackupCommandTypes {
  listBackups: { argument: Record<string, never>; result: readonly ClusterBackup[] }
  /** Answers when all hosts have checked the store. */
  checkBackupStore: { argument: Record<string, never>; result: readonly StoreCheck[] }
  verifyBackup: { argument: { readonly name: string }; result: PassedVerification }
  /** Answers with the days between verifications; 0: off. @param days null changes nothing */
  scheduleVerifications: { argument: { readonly days: number | null }; result: number }
}
