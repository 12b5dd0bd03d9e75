/** Secrets Manager. */
import { createSecretTables, secretRecords } from '../../services/secrets/secret-records.ts'
import type { AwsService } from '../calls/service.ts'

export const secretsManagerService: AwsService = {
  name: 'secretsmanager',
  tables: [createSecretTables],
  operations: () => import('./secrets-manager-operations.ts'),
  schedule: [
    // Deletions are due on a day.
    { everyMs: 60_000, run: ({ security }) => security.secrets.runSchedule() },
    // Users wait for the steps of a rotation.
    { everyMs: 1000, run: ({ security }) => security.passwords.runSchedule() },
  ],
  // Secrets that wait for their deletion are deleted with the account.
  owned: ({ plane }) => ({
    secret: secretRecords(plane.database).filter(({ deletionMs }) => deletionMs === null).length,
  }),
  close: ({ security }) => security.passwords.stop(),
}
