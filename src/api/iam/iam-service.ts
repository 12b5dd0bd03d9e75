/** Identity and Access Management. */
import { createIdentityTables, identities, managedPolicies } from '../../services/iam/identity-records.ts'
import type { AwsService } from '../calls/service.ts'

export const iamService: AwsService = {
  name: 'iam',
  tables: [createIdentityTables],
  operations: () => import('./iam-operations.ts'),
  owned: ({ plane: { database } }) => ({
    user: identities(database, 'user').length,
    'user group': identities(database, 'group').length,
    role: identities(database, 'role').length,
    policy: managedPolicies(database).length,
  }),
}
