/** SHA-256 with the interface that `@smithy/signature-v4` expects, implemented with Node's hash and HMAC. */
import { createHash, createHmac } from 'node:crypto'

type Secret = string | ArrayBuffer | ArrayBufferView

function bytesOf(secret: Secret): Uint8Array {
  if (typeof secret === 'string') return Buffer.from(secret)
  return secret instanceof ArrayBuffer
    ? new Uint8Array(secret)
    : new Uint8Array(secret.buffer, secret.byteOffset, secret.byteLength)
}

export class Sha256 {
  readonly #hash: { update(bytes: Uint8Array): unknown; digest(): Buffer }
  constructor(secret?: Secret) {
    this.#hash = secret === undefined ? createHash('sha256') : createHmac('sha256', bytesOf(secret))
  }
  update(bytes: Uint8Array): void {
    this.#hash.update(bytes)
  }
  async digest(): Promise<Uint8Array> {
    return this.#hash.digest()
  }
  reset(): void {
    throw new Error('hashes cannot be reset: create a new one')
  }
}
