/**
 * The objects of Aurora MySQL's statements `LOAD DATA FROM S3` and `SELECT ... INTO OUTFILE S3`: which ones a URI means, and how they
 * become one file for the server. The role of the cluster must allow each access.
 */
import { fields, flag, list, oneOf, parseJson, record, text } from '../../system/text/json-fields.ts'
import { decodeUserText } from '../../system/text/user-text.ts'
import { UserError } from '../../system/user-error.ts'
import { type Bucket, MissingObject, type ObjectContent } from './bucket.ts'

export interface ObjectAddress {
  /** The URI as users wrote it, or as they would. */
  readonly uri: string
  readonly region: string | undefined
  readonly bucket: string
  /** Or the beginning of several. */
  readonly key: string
}

/** The parts of the region that these functions need. Both check the rights of the cluster. */
export interface ObjectAccess {
  /** @throws UserError */
  authorize(action: 's3:GetObject' | 's3:PutObject' | 's3:ListBucket', address: ObjectAddress): void
  /** @throws UserError when it is not configured */
  bucket(address: ObjectAddress): Promise<Bucket>
}

/** @param uri `s3://BUCKET/KEY` or `s3-REGION://BUCKET/KEY` @throws UserError */
export function parseObjectAddress(uri: string): ObjectAddress {
  const [, region, bucket = '', key = ''] = /^s3(?:-([a-z\d-]+))?:\/\/([^/]+)\/(.+)$/is.exec(uri) ?? []
  if (bucket === '') throw new UserError(`"${uri}" is not a URI such as s3://bucket/file`)
  return { uri, region, bucket, key }
}

const addressOf = (key: string, { uri, region, bucket }: ObjectAddress): ObjectAddress => ({
  ...{ region, bucket, key },
  uri: `${uri.slice(0, uri.indexOf('://'))}://${bucket}/${key}`,
})

// ---------------------------------------------------------------- loading

/** The answer names each of them. */
const OBJECTS_MAX = 10_000
const MANIFEST_BYTES_MAX = 16 << 20

interface Wanted {
  readonly address: ObjectAddress
  /** Whether the statement fails without the object. */
  readonly isMandatory: boolean
}

async function* read(access: ObjectAccess, address: ObjectAddress): AsyncIterable<Uint8Array> {
  access.authorize('s3:GetObject', address)
  yield* (await access.bucket(address)).read(address.key)
}

async function listed(access: ObjectAccess, address: ObjectAddress): Promise<readonly string[]> {
  access.authorize('s3:ListBucket', address)
  const keys: string[] = []
  for await (const key of (await access.bucket(address)).list(address.key))
    if (keys.push(key) > OBJECTS_MAX)
      throw new UserError(`more than ${OBJECTS_MAX} objects begin with ${address.uri}: load them in several statements`)
  return keys
}

async function readManifest(access: ObjectAccess, address: ObjectAddress): Promise<readonly Wanted[]> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of read(access, address)) {
    parts.push(part)
    bytes += part.length
    if (bytes > MANIFEST_BYTES_MAX) throw new UserError(`${address.uri} is too long for a manifest`)
  }
  const what = `the manifest ${address.uri}`
  const { entries } = record(parseJson(decodeUserText(Buffer.concat(parts)), what), what)
  const wanted = list(entries, 'entries', (entry, path) => {
    const { url, mandatory = false } = fields(entry, path, ['url'], ['mandatory'])
    const isMandatory = flag(mandatory, `${path}.mandatory`)
    return { address: parseObjectAddress(text(url, `${path}.url`)), isMandatory }
  })
  if (wanted.length > OBJECTS_MAX) throw new UserError(`${what} has more than ${OBJECTS_MAX} entries`)
  return wanted
}

async function findObjects(
  access: ObjectAccess,
  source: LoadSource,
  address: ObjectAddress,
): Promise<readonly Wanted[]> {
  switch (source) {
    case 'file':
      return [{ address, isMandatory: true }]
    case 'prefix':
      return (await listed(access, address)).map((key) => ({ address: addressOf(key, address), isMandatory: true }))
    case 'manifest':
      return readManifest(access, address)
  }
}

export const LOAD_SOURCES = ['file', 'prefix', 'manifest'] as const
export type LoadSource = (typeof LOAD_SOURCES)[number]

export interface LoadRequest {
  readonly source: LoadSource
  readonly address: ObjectAddress
  /** Added to an object that does not end with it when another one follows. */
  readonly lineEnd: Uint8Array
}

export interface LoadedObject {
  readonly name: string
  readonly bytes: number
}

export function parseLoadRequest(raw: unknown): LoadRequest {
  const { source, uri, lineEnd } = fields(raw, 'arguments', ['source', 'uri', 'lineEnd'], ['role'])
  return {
    source: oneOf(source, 'source', LOAD_SOURCES),
    address: parseObjectAddress(text(uri, 'uri')),
    lineEnd: Buffer.from(String(lineEnd), 'latin1'),
  }
}

/**
 * The content of all objects, one after the other.
 * @param loaded gets each object when it was read
 * @throws UserError when there is none
 */
export async function* readObjects(
  access: ObjectAccess,
  { source, address, lineEnd }: LoadRequest,
  loaded: LoadedObject[],
): AsyncIterable<Uint8Array> {
  const wanted = await findObjects(access, source, address)
  let last: Buffer = Buffer.alloc(0)
  for (const { address: each, isMandatory } of wanted) {
    let bytes = 0
    try {
      for await (const part of read(access, each)) {
        if (part.length === 0) continue
        if (bytes === 0 && last.length > 0 && !last.equals(lineEnd)) yield lineEnd
        bytes += part.length
        yield part
        if (lineEnd.length > 0) last = Buffer.concat([last, part.subarray(-lineEnd.length)]).subarray(-lineEnd.length)
      }
    } catch (error) {
      if (error instanceof MissingObject && !isMandatory) continue
      throw error
    }
    loaded.push({ name: each.uri, bytes })
  }
  if (loaded.length === 0) throw new UserError(`there are no objects for ${address.uri}`)
}

// ---------------------------------------------------------------- saving

export interface SaveRequest {
  /** Whether the request only checks that writing is possible. */
  readonly isCheck: boolean
  /** The beginning of the names of all objects. */
  readonly address: ObjectAddress
  readonly overwrites: boolean
  readonly hasManifest: boolean
  /** Comes before the data. */
  readonly header: Uint8Array
}

export function parseSaveRequest(raw: unknown): SaveRequest {
  const names = ['isCheck', 'uri', 'overwrites', 'hasManifest', 'header'] as const
  const { isCheck, uri, overwrites, hasManifest, header } = fields(raw, 'arguments', names, ['kmsKey', 'role'])
  return {
    address: parseObjectAddress(text(uri, 'uri')),
    isCheck: flag(isCheck, 'isCheck'),
    overwrites: flag(overwrites, 'overwrites'),
    hasManifest: flag(hasManifest, 'hasManifest'),
    header: Buffer.from(String(header), 'latin1'),
  }
}

/** @throws UserError when the statement would overwrite objects, or must not write them */
export async function checkTarget(access: ObjectAccess, { address, overwrites }: SaveRequest): Promise<void> {
  access.authorize('s3:PutObject', addressOf(`${address.key}.part_00000`, address))
  if (overwrites) return
  const [existing] = await listed(access, address)
  if (existing !== undefined)
    throw new UserError(`${addressOf(existing, address).uri} exists already: use OVERWRITE ON, or another prefix`)
}

const withHeader = (header: Uint8Array, { bytes, read: readData }: ObjectContent): ObjectContent => ({
  bytes: header.length + bytes,
  read: async (offset, length) =>
    offset < header.length
      ? Buffer.concat([
          header.subarray(offset, offset + length),
          await readData(0, Math.max(0, offset + length - header.length)),
        ])
      : readData(offset - header.length, length),
})

/** Writes one object, and the manifest after it. */
export async function saveObjects(
  access: ObjectAccess,
  { address, hasManifest, header }: SaveRequest,
  content: ObjectContent,
): Promise<void> {
  const part = addressOf(`${address.key}.part_00000`, address)
  const bucket = await access.bucket(address)
  access.authorize('s3:PutObject', part)
  await bucket.write(part.key, withHeader(header, content))
  if (!hasManifest) return
  const manifest = addressOf(`${address.key}.manifest`, address)
  access.authorize('s3:PutObject', manifest)
  const bytes = Buffer.from(`${JSON.stringify({ entries: [{ url: part.uri }] }, null, 2)}\n`)
  await bucket.write(manifest.key, {
    bytes: bytes.length,
    read: async (offset, length) => bytes.subarray(offset, offset + length),
  })
}
