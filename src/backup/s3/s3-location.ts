/** The location of a backup store in S3 or a compatible service: `s3://BUCKET/PREFIX?endpoint=URL&region=NAME`. */
import { StoreError } from '../stores/store-error.ts'

export interface S3Location {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  /** The URL of the service, without a slash at the end. */
  readonly endpoint: string
  readonly region: string
}

const DEFAULT_REGION = 'us-east-1'

type Environment = Readonly<Record<string, string | undefined>>

function parseEndpoint(text: string): string {
  const url = URL.parse(text)
  if (
    url === null ||
    !/^https?:$/.test(url.protocol) ||
    url.pathname !== '/' ||
    url.search !== '' ||
    url.username !== ''
  )
    throw new StoreError('BadLocation', `endpoint=${text}: it must be a URL such as https://minio.example:9000`)
  return url.origin
}

/**
 * @param env `AWS_REGION` and `AWS_ENDPOINT_URL_S3` are used for what the location does not contain
 * @throws StoreError `BadLocation`
 */
export function parseS3Location(text: string, env: Environment): S3Location {
  const [, bucket = '', path = '', query = ''] =
    /^s3:\/\/([a-z0-9][a-z0-9.-]+)(?:\/([\w./-]*))?(?:\?(.*))?$/.exec(text) ?? []
  const parameters = new URLSearchParams(query)
  const unknown = [...parameters.keys()].find((name) => name !== 'endpoint' && name !== 'region')
  const parts = path.split('/').filter((part) => part !== '')
  if (bucket === '' || unknown !== undefined || parts.some((part) => part === '.' || part === '..'))
    throw new StoreError(
      'BadLocation',
      `backup store ${text}: it must be s3://BUCKET/PREFIX, optionally with ?endpoint=URL&region=NAME`,
    )
  const region = parameters.get('region') || env.AWS_REGION || DEFAULT_REGION
  const endpoint = parameters.get('endpoint') || env.AWS_ENDPOINT_URL_S3 || `https://s3.${region}.amazonaws.com`
  return { bucket, prefix: parts.map((part) => `${part}/`).join(''), endpoint: parseEndpoint(endpoint), region }
}
