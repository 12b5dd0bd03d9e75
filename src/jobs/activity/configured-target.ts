/** Chooses where the records of activity streams go: a folder, or Kinesis Data Streams. */

import { isAbsolute, normalize } from 'node:path'
import { awsCredentials, NEEDS_CREDENTIALS } from '../../system/aws-credentials.ts'
import { UserError } from '../../system/user-error.ts'
import type { ActivityTarget } from './activity-target.ts'
import { FolderTarget } from './folder-target.ts'

const KINESIS = /^kinesis:\/\/([a-z0-9-]+)$/
/** How long Kinesis keeps records unless it is told to keep them longer. */
const KEPT_IN_HOME_MS = 86_400_000

/**
 * The setting `BOREALIS_ACTIVITY_STREAMS`: an absolute path, or `kinesis://REGION`.
 * @param ownFolder for a region without the setting @throws UserError
 */
export function configuredTarget(ownFolder: string, env: NodeJS.ProcessEnv = process.env): ActivityTarget {
  const { BOREALIS_ACTIVITY_STREAMS: place = '' } = env
  if (place === '') return new FolderTarget(ownFolder, KEPT_IN_HOME_MS)
  if (isAbsolute(place)) return new FolderTarget(normalize(place), null)
  const region = KINESIS.exec(place)?.[1]
  if (region === undefined)
    throw new UserError(`BOREALIS_ACTIVITY_STREAMS=${place}: it must be an absolute path or kinesis://REGION`)
  const credentials = awsCredentials(env)
  if (credentials === undefined) throw new UserError(`${place} ${NEEDS_CREDENTIALS}`)
  const { AWS_ENDPOINT_URL_KINESIS: endpoint } = env
  // Always explicit: the client would use `AWS_ENDPOINT_URL`, which often is the API of this region.
  const settings = { region, endpoint: endpoint || `https://kinesis.${region}.amazonaws.com`, credentials }
  if (!/^https?:$/.test(URL.canParse(settings.endpoint) ? new URL(settings.endpoint).protocol : ''))
    throw new UserError(
      `AWS_ENDPOINT_URL_KINESIS=${endpoint}: it must be an address such as https://kinesis.example.com`,
    )
  let target: Promise<ActivityTarget> | undefined
  return {
    // Most regions do not need the module.
    async put(...records) {
      target ??= import('./kinesis-target.ts').then(({ KinesisTarget }) => new KinesisTarget(settings))
      await (await target).put(...records)
    },
  }
}
