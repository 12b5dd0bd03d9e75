/** The Key Management Service. */
import { createKeyTables, keyRecords } from '../../services/keys/key-records.ts'
import type { AwsService } from '../calls/service.ts'

export const kmsService: AwsService = {
  name: 'kms',
  tables: [createKeyTables],
  operations: () => import('./kms-operations.ts'),
  // Rotations and deletions are due on a day.
  schedule: [{ everyMs: 60_000, run: ({ security }) => security.keys.runSchedule() }],
  // Keys of AWS's services, and keys that wait for their deletion, are destroyed with the account.
  owned: ({ plane }) => ({
    key: keyRecords(plane.database).filter(
      ({ manager, state }) => manager === 'CUSTOMER' && state.is !== 'PendingDeletion',
    ).length,
  }),
}
