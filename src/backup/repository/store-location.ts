/** Opens the backup store at a location: an absolute path, or `s3://BUCKET/PREFIX`. */

import { isAbsolute, normalize } from 'node:path'
import { type AwsCredentials, awsCredentials, NEEDS_CREDENTIALS } from '../../system/aws-credentials.ts'
import { parseS3Location } from '../s3/s3-location.ts'
import { FolderStore, type FolderStoreOptions } from '../stores/folder-store.ts'
import type { ObjectStore } from '../stores/object-store.ts'
import { StoreError } from '../stores/store-error.ts'

export const isS3 = (location: string): boolean => location.startsWith('s3://')

/** @throws StoreError `BadLocation` */
export function checkStoreLocation(location: string, env: NodeJS.ProcessEnv = process.env): void {
  if (isS3(location)) parseS3Location(location, env)
  else if (!isAbsolute(location))
    throw new StoreError('BadLocation', `backup store ${location}: it must be an absolute path or s3://BUCKET/PREFIX`)
}

/** @throws StoreError `Forbidden` */
export function s3Credentials(location: string, env: NodeJS.ProcessEnv = process.env): AwsCredentials {
  const credentials = awsCredentials(env)
  if (credentials === undefined) throw new StoreError('Forbidden', `backup store ${location} ${NEEDS_CREDENTIALS}`)
  return credentials
}

/** Opens a store. Nothing is sent before the first request. @throws StoreError `BadLocation`, `Forbidden` */
export async function openStore(
  location: string,
  options: FolderStoreOptions = {},
  env: NodeJS.ProcessEnv = process.env,
): Promise<ObjectStore> {
  checkStoreLocation(location, env)
  if (!isS3(location)) return new FolderStore(normalize(location), options)
  const credentials = s3Credentials(location, env)
  // Most regions do not need these modules.
  const { S3Store } = await import('../s3/s3-store.ts')
  return new S3Store(parseS3Location(location, env), credentials)
}
