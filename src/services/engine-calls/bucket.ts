import { UserError } from '../../system/user-error.ts'

export class MissingObject extends UserError {
  constructor(bucket: string, key: string, options?: ErrorOptions) {
    super(`the object "${key}" does not exist in ${bucket}`, options)
  }
}

/** A bucket that SQL functions can use. Both kinds of buckets have the same keys. */
export interface Bucket {
  /** @throws MissingObject; UserError when it cannot be read */
  read(key: string): AsyncIterable<Uint8Array>
  /** Keys that begin with a text, in alphabetical order. @throws UserError */
  list(prefix: string): AsyncIterable<string>
  /** Replaces an object when all of its content is there. @throws UserError */
  write(key: string, content: ObjectContent): Promise<void>
}

export interface ObjectContent {
  readonly bytes: number
  /** @returns a part of the content, which is shorter only at the end */
  read(offset: number, length: number): Promise<Uint8Array>
}

export interface WriteOptions {
  /** Id of the key by which S3 encrypts the object; undefined: the bucket's default. */
  readonly kmsKey?: string
}
