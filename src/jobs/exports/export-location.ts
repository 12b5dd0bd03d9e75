/** Where an export is written. AWS's requests name only a bucket. */
import { join } from 'node:path'

/**
 * @param bucket a bucket, or a location as `BOREALIS_BACKUP_STORE` has it
 * @param backupStore the backup store: a bucket without an endpoint is in the same service
 */
export function exportLocation(bucket: string, prefix: string, backupStore: string): string {
  if (bucket.startsWith('/')) return join(bucket, prefix)
  const [place = '', query] = (bucket.startsWith('s3://') ? bucket : `s3://${bucket}`).split('?')
  const service = query ?? (backupStore.startsWith('s3://') ? backupStore.split('?')[1] : undefined)
  const path = [place.replace(/\/+$/, ''), ...prefix.split('/').filter((part) => part !== '')].join('/')
  return service === undefined ? path : `${path}?${service}`
}
