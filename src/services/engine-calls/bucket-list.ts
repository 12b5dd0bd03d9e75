/**
 * The setting `BOREALIS_BUCKETS`: the buckets that SQL functions can use. It is a list of `s3://BUCKET/PREFIX` and of folders,
 * each of which contains buckets as folders.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { checkStoreLocation, isS3, s3Credentials } from '../../backup/repository/store-location.ts'
import { parseS3Location } from '../../backup/s3/s3-location.ts'
import { UserError } from '../../system/user-error.ts'
import type { Bucket, WriteOptions } from './bucket.ts'
import { FolderBucket } from './folder-bucket.ts'

type Environment = Readonly<Record<string, string | undefined>>

/** S3's rule, which also excludes paths. */
const NAME = /^[a-z0-9](?:[a-z0-9-]|\.(?!\.)){1,61}[a-z0-9]$/

/** @throws UserError for an entry that is neither a location in S3 nor an absolute path */
export function configuredBuckets(env: Environment = process.env): readonly string[] {
  const entries = (env.BOREALIS_BUCKETS ?? '')
    .split(',')
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '')
  for (const entry of entries)
    try {
      checkStoreLocation(entry, env)
    } catch (cause) {
      const message = `BOREALIS_BUCKETS: ${entry} must be an absolute path or s3://BUCKET/PREFIX?endpoint=URL&region=NAME`
      throw new UserError(message, { cause })
    }
  return entries
}

/** @param name as users write it @throws UserError when it is not configured */
export async function findBucket(
  name: string,
  options: WriteOptions = {},
  env: Environment = process.env,
): Promise<Bucket> {
  const entries = configuredBuckets(env)
  if (NAME.test(name))
    for (const entry of entries) {
      if (isS3(entry)) {
        const place = parseS3Location(entry, env)
        if (place.bucket !== name) continue
        // Most regions do not need these modules.
        const { S3Bucket } = await import('./s3-bucket.ts')
        return new S3Bucket(place, s3Credentials(entry, env), options)
      } else if (existsSync(join(entry, name))) {
        if (options.kmsKey !== undefined)
          throw new UserError(`${name} is a directory: objects in it cannot have a KMS key`)
        return new FolderBucket(name, join(entry, name))
      }
    }
  throw new UserError(
    `the bucket "${name}" is not available: the operator of the region must add it to BOREALIS_BUCKETS`,
  )
}
