/**
 * Exports to S3 or a compatible service. Files are stored by multipart uploads, which are completed when all files of the table are
 * there: until then, they are not objects.
 *
 * AWS's documented policy for exports allows neither listing nor aborting uploads, so an export does not depend on that.
 */

import { readFile, rm } from 'node:fs/promises'
import { hasS3Code, type MultipartUpload, S3Connection } from '../backup/s3/s3-connection.ts'
import type { S3Location } from '../backup/s3/s3-location.ts'
import { StoreError } from '../backup/stores/store-error.ts'
import type { AwsCredentials } from '../system/aws-credentials.ts'
import type { ExportTarget } from './export-target.ts'

/** An upload that remains only takes space, so it is not worth a long wait. */
const ABORT_TRIES_MAX = 3

function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError)) throw error
}

export class S3Target implements ExportTarget {
  readonly #connection: S3Connection
  readonly #aborting: S3Connection
  readonly #prefix: string
  /** The uploads by table. */
  readonly #files = new Map<string, { readonly upload: MultipartUpload; readonly tag: string }[]>()
  /** Uploads of this process that are not complete. */
  readonly #incomplete = new Set<MultipartUpload>()

  /** @param place of the export itself */
  constructor(place: S3Location, credentials: AwsCredentials) {
    this.#prefix = place.prefix
    this.#connection = new S3Connection(place, credentials)
    this.#aborting = new S3Connection(place, credentials, { triesMax: ABORT_TRIES_MAX })
  }

  async clear(folder: string): Promise<void> {
    this.#files.delete(folder)
    for (const key of await Array.fromAsync(this.#connection.list(`${this.#prefix}${folder}/`)))
      await this.#connection.delete(key)
  }

  async add(folder: string, name: string, localFile: string): Promise<void> {
    const upload = await this.#connection.beginUpload(`${this.#prefix}${folder}/${name}`)
    this.#incomplete.add(upload)
    const tag = await this.#connection.uploadPart(upload, 1, await readFile(localFile))
    await rm(localFile)
    this.#files.set(folder, [...(this.#files.get(folder) ?? []), { upload, tag }])
  }

  async publish(folder: string, markers: readonly string[]): Promise<void> {
    for (const { upload, tag } of this.#files.get(folder) ?? []) await this.#complete(upload, tag)
    this.#files.delete(folder)
    for (const marker of markers) await this.describe(`${folder}/${marker}`, '')
  }

  async #complete(upload: MultipartUpload, tag: string): Promise<void> {
    try {
      await this.#connection.completeUpload(upload, [tag])
    } catch (error) {
      if (!hasS3Code(error, 'NoSuchUpload')) throw error
      // The request may have been repeated because its first answer was lost. Names of files are never used again.
      if (!(await Array.fromAsync(this.#connection.list(upload.Key))).includes(upload.Key)) throw error
    }
    this.#incomplete.delete(upload)
  }

  describe(name: string, content: string): Promise<void> {
    return this.#connection.put(this.#prefix + name, Buffer.from(content))
  }

  /** Tries once to abort each upload that is not complete, also those of an earlier process. */
  async cleanUp(): Promise<void> {
    const listed = await Array.fromAsync(this.#aborting.listUploads(this.#prefix)).catch(ignoreStoreError)
    const uploads = new Map([...this.#incomplete, ...(listed ?? [])].map((upload) => [upload.UploadId, upload]))
    this.#incomplete.clear()
    for (const upload of uploads.values()) await this.#aborting.abortUpload(upload).catch(ignoreStoreError)
  }
}
