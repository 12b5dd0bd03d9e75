/** The Security Token Service. It stores no sessions; their key is in a table of IAM. */
import type { AwsService } from '../calls/service.ts'

export const stsService: AwsService = {
  name: 'sts',
  operations: () => import('./sts-operations.ts'),
}
