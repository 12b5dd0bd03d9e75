/** The Security Token Service. */
import { queryService } from '../protocols/query-service.ts'

export const stsService = queryService(
  'sts',
  { version: '2011-06-15', namespace: 'https://sts.amazonaws.com/doc/2011-06-15/' },
  async () => (await import('./sts-operations.ts')).STS,
)
