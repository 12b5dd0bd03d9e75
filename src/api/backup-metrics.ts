/** The metrics of backups in `/metrics`. */
import { Counter, Gauge, Registry } from 'prom-client'

export interface ClusterBackupFigures {
  readonly name: string
  readonly restorableAgeMs: number
  readonly failures: readonly (readonly [kind: string, count: number])[]
  /** The last verification that has passed. */
  readonly verified: { readonly endedMs: number; readonly durationMs: number } | null
}

export interface BackupFigures {
  /** Hosts that were not checked are left out. */
  readonly hosts: readonly { readonly name: string; readonly isUp: boolean }[]
  readonly clusters: readonly ClusterBackupFigures[]
}

export function formatBackupMetrics({ hosts, clusters }: BackupFigures): Promise<string> {
  const registry = new Registry()
  const gauge = (name: string, help: string, label: string) =>
    new Gauge({ name, help, labelNames: [label], registers: [registry] })
  const up = gauge('borealis_backup_store_up', '1 if a host could use the backup store at its last check.', 'host')
  for (const { name: host, isUp } of hosts) up.set({ host }, Number(isUp))
  const age = gauge(
    'borealis_backup_restorable_age_seconds',
    'The age of the latest state in the backup store.',
    'cluster',
  )
  const time = gauge('borealis_backup_verified_timestamp_seconds', 'When a verification last passed.', 'cluster')
  const duration = gauge('borealis_backup_verify_duration_seconds', 'How long that verification took.', 'cluster')
  const failed = new Counter({
    name: 'borealis_backup_failures_total',
    help: 'Failed attempts of backups, since the active manager has started.',
    labelNames: ['cluster', 'kind'],
    registers: [registry],
  })
  for (const { name: cluster, restorableAgeMs, failures, verified } of clusters) {
    age.set({ cluster }, restorableAgeMs / 1000)
    for (const [kind, count] of failures) failed.inc({ cluster, kind }, count)
    if (verified === null) continue
    time.set({ cluster }, verified.endedMs / 1000)
    duration.set({ cluster }, verified.durationMs / 1000)
  }
  return registry.metrics()
}
