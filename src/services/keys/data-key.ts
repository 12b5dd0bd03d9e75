/** A key for one piece of data, which is stored next to the data, encrypted. */
export interface EncryptedDataKey {
  /** The ARN of the key that encrypted it. */
  readonly key: string
  readonly encrypted: Uint8Array
}

export interface DataKey extends EncryptedDataKey {
  /** 32 bytes. The caller erases them after use. */
  readonly plaintext: Buffer
}
