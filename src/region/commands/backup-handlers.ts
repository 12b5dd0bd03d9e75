/** The region's part of `borealis backup`. */
import { INTERVAL_DAYS_MAX, intervalDays, setIntervalDays } from '../../jobs/verification/verification-records.ts'
import { integer, text } from '../../system/text/json-fields.ts'
import { UserError } from '../../system/user-error.ts'
import { listBackups } from '../backup/backup-report.ts'
import type { Region } from '../region.ts'
import type { Handlers } from './control-socket.ts'

function requireStore({ backups }: Region): void {
  if (!backups.isConfigured)
    throw new UserError('there are no continuous backups: set BOREALIS_BACKUP_STORE (docs/operate/backups.md)')
}

export const backupHandlers = (region: Region) =>
  ({
    async listBackups() {
      requireStore(region)
      return listBackups(region)
    },
    async checkBackupStore() {
      requireStore(region)
      return region.storeChecks.checkAll()
    },
    verifyBackup: async ({ name }, say, client) => region.control.verifier.verify(text(name, 'name'), say, client),
    async scheduleVerifications({ days }) {
      const { database } = region.store
      if (days !== null) setIntervalDays(database, integer(days, 'days', 0, INTERVAL_DAYS_MAX))
      return intervalDays(database)
    },
  }) satisfies Partial<Handlers>
