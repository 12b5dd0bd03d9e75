/** Work that is due at a certain time: changes that wait for a maintenance window, and clusters that were stopped for a week. */

import { STOPPED_MS_MAX } from '../cluster/resource-descriptions.ts'
import { isInWindow } from '../records/settings/maintenance-window.ts'
import { deleteExpiredBranches } from './branches.ts'
import type { RegionControl } from './region-control.ts'

/** Call this every few seconds. */
export function runScheduledMaintenance(control: RegionControl, now: Date): void {
  deleteExpiredBranches(control, now.getTime())
  for (const { name, pending, settings, stoppedMs } of control.store.clusters()) {
    const status = control.cluster(name)?.status
    if (status === 'stopped' && stoppedMs !== null && now.getTime() - stoppedMs > STOPPED_MS_MAX)
      control.startStoppedCluster(name, 'clusterStartedAfterDays')
    if (status !== 'available') continue
    if (Object.keys(pending).length > 0 && isInWindow(settings.maintenanceWindow, now))
      control.applyPendingChanges(name)
    for (const each of control.store.instancesOf(name)) {
      const isDue = Object.keys(each.pending).length > 0 && isInWindow(each.settings.maintenanceWindow, now)
      if (isDue && control.instance(each.name)?.status === 'available') control.restartInstance(each.name, 'modified')
    }
  }
}
