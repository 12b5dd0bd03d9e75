/** Opens the backup store at a location: an absolute path, or `s3://BUCKET/PREFIX`. */
import { isAbsolute, normalize } from 'node:path'
import type { S3Credentials } from '../s3/s3-connection.ts'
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

/** From the variables that AWS's tools use. @throws StoreError `Forbidden` */
export function s3Credentials(location: string, env: NodeJS.ProcessEnv = process.env): S3Credentials {
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: sessionToken,
  } = env
  if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) }
  // The search sends requests to the network, so the operator has to ask for it.
  if (env.AWS_EC2_METADATA_DISABLED === 'false') return 'search'
  throw new StoreError(
    'Forbidden',
    `backup store ${location} needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_EC2_METADATA_DISABLED=false for the role of this machine`,
  )
}

/** Nothing is sent before the first request. @throws StoreError `BadLocation`, `Forbidden` */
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
