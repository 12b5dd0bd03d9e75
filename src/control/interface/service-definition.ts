/** The part of an AWS service that the control plane needs. The API adds the operations (`api/calls/service.ts`). */
import type { DatabaseSync } from 'node:sqlite'
import type { LogStore } from '../../services/logs/log-store.ts'
import type { MetricHistory } from '../../services/metrics/metric-history.ts'
import type { SecurityServices } from '../../services/security-services.ts'
import type { ControlPlane } from './control-plane.ts'

/** The services that each account has apart from its rows. */
export interface AccountServices {
  readonly plane: ControlPlane
  readonly security: SecurityServices
  readonly logGroups: LogStore
  readonly metrics: MetricHistory
}

export interface ScheduledRun {
  readonly nowMs: number
  /** The time at which the region began to run scheduled work. */
  readonly startedMs: number
  /** Long work must end early when this returns true, as the region waits for it. */
  readonly isStopping: () => boolean
}

export interface ScheduledWork {
  /** The work is due at each multiple of this on the clock. Times that pass while it runs are skipped. */
  readonly everyMs: number
  /** Postpones each run. */
  readonly delayMs?: number
  /** Called for one account after the other. */
  run(account: AccountServices, run: ScheduledRun): Promise<void> | void
}

export interface ServiceDefinition {
  /** The name in the scope of signatures: `kms`. */
  readonly name: string
  /** Functions that create missing tables, at each start. Rows of a table with the column `account` are deleted with the account. */
  readonly tables?: readonly ((database: DatabaseSync) => void)[]
  readonly schedule?: readonly ScheduledWork[]
  /** Counts the resources that prevent the deletion of an account, by the singular of their kind: `{ secret: 2 }`. */
  owned?(account: AccountServices): Readonly<Record<string, number>>
  /** Ends what the service runs or keeps in memory for an account, after its deletion and when the region stops. */
  close?(account: AccountServices): Promise<void> | void
}
