/** Aurora DSQL's control API. */
import type { AwsService } from '../calls/service.ts'

export const dsqlService: AwsService = {
  name: 'dsql',
  operations: () => import('./dsql-operations.ts'),
  owned: ({ plane }) => ({ 'DSQL cluster': plane.dsqlClusterCount }),
}
