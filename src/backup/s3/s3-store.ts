/** A backup store in S3 or a compatible service. */
import type { AwsCredentials } from '../../system/aws-credentials.ts'
import type { ObjectStore } from '../stores/object-store.ts'
import { StoreError } from '../stores/store-error.ts'
import { harmfulRules } from './lifecycle-rules.ts'
import { hasS3Code, hasStatus, S3Connection, type S3Timing } from './s3-connection.ts'
import type { S3Location } from './s3-location.ts'

/** Requests that delete objects at the same time. */
const DELETES_MAX = 8

export class S3Store implements ObjectStore {
  readonly location: string
  readonly #prefix: string
  readonly #connection: S3Connection
  /** Backblaze B2 and others answer 501 to `If-None-Match`. Nothing relies on it: it saves versions of repeated writes. */
  #hasConditions = true

  constructor(place: S3Location, credentials: AwsCredentials, timing?: Partial<S3Timing>) {
    this.#connection = new S3Connection(place, credentials, timing)
    this.location = this.#connection.location
    this.#prefix = place.prefix
  }

  async create(key: string, content: Uint8Array): Promise<'created' | 'exists'> {
    if (this.#hasConditions)
      try {
        await this.#connection.put(this.#prefix + key, content, { IfNoneMatch: '*' })
        return 'created'
      } catch (error) {
        // Also after a repeated request whose first answer was lost.
        if (hasStatus(error, 412)) return 'exists'
        if (!hasStatus(error, 501) && !hasS3Code(error, 'NotImplemented')) throw error
        this.#hasConditions = false
      }
    await this.replace(key, content)
    return 'created'
  }

  replace(key: string, content: Uint8Array): Promise<void> {
    return this.#connection.put(this.#prefix + key, content)
  }

  async read(key: string): Promise<Uint8Array> {
    try {
      const { bytes, contentType } = await this.#connection.get(this.#prefix + key)
      // The page of a proxy would count as a damaged object.
      if (contentType?.startsWith('text/html'))
        throw new StoreError('Unavailable', `backup store ${this.location} returns a web page instead of ${key}`)
      return bytes
    } catch (cause) {
      if (!hasS3Code(cause, 'NoSuchKey')) throw cause
      throw new StoreError('NotFound', `backup store ${this.location} does not have ${key}`, { cause })
    }
  }

  async *list(folder: string): AsyncIterable<string> {
    for await (const key of this.#connection.list(this.#prefix + folder)) yield key.slice(this.#prefix.length)
  }

  async delete(keys: readonly string[]): Promise<void> {
    const left = [...keys]
    const deleteNext = async (): Promise<void> => {
      for (let key = left.pop(); key !== undefined; key = left.pop()) await this.#connection.delete(this.#prefix + key)
    }
    // No deletion may continue after an error: the caller goes on to store objects, perhaps the same ones.
    const results = await Promise.allSettled(Array.from({ length: Math.min(DELETES_MAX, keys.length) }, deleteNext))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  async harmfulRules(): Promise<readonly string[]> {
    return harmfulRules(await this.#connection.lifecycleRules(), this.#prefix)
  }
}
