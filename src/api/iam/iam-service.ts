/** Identity and Access Management. */
import { queryService } from '../protocols/query-service.ts'

export const iamService = queryService(
  'iam',
  { version: '2010-05-08', namespace: 'https://iam.amazonaws.com/doc/2010-05-08/' },
  async () => (await import('./iam-operations.ts')).IAM,
)
