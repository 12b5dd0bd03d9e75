/**
 * Encrypts and decrypts with the OpenSSL that is part of Node, with one context and into the caller's memory. Hot path
 * (`npm run bench -- sustained` and `-- cold`): `node:crypto` spends more time on its objects and their garbage than on 16 KiB.
 * It is the fallback for builds of Node that do not export the library's functions.
 */
import { type CipherGCM, createCipheriv, createDecipheriv, type DecipherGCM, type KeyObject } from 'node:crypto'
import { addressOf, ffi, NativeBytes } from '../libc.ts'

const ALGORITHMS = {
  'aes-256-gcm': { keyBytes: 32, ivBytes: 12, tagBytes: 16 },
  'aes-256-xts': { keyBytes: 64, ivBytes: 16, tagBytes: undefined },
} as const
export type Algorithm = keyof typeof ALGORITHMS

export interface CipherCall {
  readonly key: KeyObject
  readonly iv: Uint8Array
  readonly input: Uint8Array
  /** Has the length of the input. */
  readonly output: Uint8Array
  /** GCM's additional authenticated data. */
  readonly aad?: Uint8Array
  /** GCM's tag, which `encrypt` writes and `decrypt` checks. */
  readonly tag?: Uint8Array
}

export interface CipherContext {
  encrypt(call: CipherCall): void
  /** @returns whether the input is authentic; the output must not be used otherwise */
  decrypt(call: CipherCall): boolean
  /** Overwrites the last key, which the garbage collector would never free. */
  wipe(): void
}

/** `EVP_CTRL_AEAD_GET_TAG` and `EVP_CTRL_AEAD_SET_TAG` */
const GET_TAG = 0x10
const SET_TAG = 0x11

/** Exporting a key takes microseconds. */
const exported = new WeakMap<KeyObject, Uint8Array>()
const exportKey = (key: KeyObject): Uint8Array => key.export()

/** @throws where Node does not export OpenSSL */
export function nativeContext(algorithm: Algorithm): CipherContext {
  const { functions: ssl } = ffi.dlopen(null, {
    EVP_CIPHER_CTX_new: { return: 'pointer', arguments: [] },
    EVP_aes_256_gcm: { return: 'pointer', arguments: [] },
    EVP_aes_256_xts: { return: 'pointer', arguments: [] },
    EVP_EncryptInit_ex: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'pointer'] },
    EVP_DecryptInit_ex: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'pointer'] },
    EVP_CipherUpdate: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'i32'] },
    EVP_CipherFinal_ex: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer'] },
    EVP_CIPHER_CTX_ctrl: { return: 'i32', arguments: ['pointer', 'i32', 'i32', 'pointer'] },
  })
  const { keyBytes, ivBytes, tagBytes } = ALGORITHMS[algorithm]
  const context = ssl.EVP_CIPHER_CTX_new()
  const cipher = tagBytes === undefined ? ssl.EVP_aes_256_xts() : ssl.EVP_aes_256_gcm()
  if (ssl.EVP_EncryptInit_ex(context, cipher, 0n, 0n, 0n) !== 1) throw new Error(`OpenSSL has no ${algorithm}`)
  const [keyCopy, ivCopy, tagCopy] = [new NativeBytes(keyBytes), new NativeBytes(ivBytes), new NativeBytes(16)]
  const written = new NativeBytes(Int32Array.BYTES_PER_ELEMENT)
  const update = (to: bigint, from: Uint8Array | undefined): boolean =>
    !from?.length || ssl.EVP_CipherUpdate(context, to, written.address, addressOf(from), from.length) === 1
  const finish = (): boolean => ssl.EVP_CipherFinal_ex(context, written.address, written.address) === 1

  function run(init: typeof ssl.EVP_EncryptInit_ex, { key, iv, input, output, aad, tag }: CipherCall): boolean {
    const secret = exported.getOrInsertComputed(key, exportKey)
    if (
      secret.length !== keyBytes ||
      iv.length !== ivBytes ||
      tag?.length !== tagBytes ||
      output.length !== input.length
    )
      throw new RangeError(`an argument of ${algorithm} has the wrong length`)
    keyCopy.bytes.set(secret)
    ivCopy.bytes.set(iv)
    return (
      init(context, 0n, 0n, keyCopy.address, ivCopy.address) === 1 &&
      update(0n, aad) &&
      update(addressOf(output), input)
    )
  }

  return {
    encrypt(call) {
      const { tag } = call
      const isDone =
        run(ssl.EVP_EncryptInit_ex, call) &&
        (tag === undefined ||
          (finish() && ssl.EVP_CIPHER_CTX_ctrl(context, GET_TAG, tag.length, tagCopy.address) === 1))
      if (!isDone) throw new Error(`OpenSSL cannot encrypt ${call.input.length} bytes with ${algorithm}`)
      tag?.set(tagCopy.bytes)
    },
    decrypt(call) {
      if (!run(ssl.EVP_DecryptInit_ex, call))
        throw new Error(`OpenSSL cannot decrypt ${call.input.length} bytes with ${algorithm}`)
      if (call.tag === undefined) return true
      tagCopy.bytes.set(call.tag)
      return ssl.EVP_CIPHER_CTX_ctrl(context, SET_TAG, call.tag.length, tagCopy.address) === 1 && finish()
    },
    wipe() {
      keyCopy.bytes.fill(0)
      // Replaces the key schedule in the context.
      ssl.EVP_DecryptInit_ex(context, 0n, 0n, keyCopy.address, 0n)
    },
  }
}

export const cryptoContext = (algorithm: Algorithm): CipherContext => ({
  encrypt({ key, iv, input, output, aad, tag }) {
    const cipher = createCipheriv(algorithm, key, iv) as CipherGCM
    if (aad !== undefined) cipher.setAAD(aad)
    output.set(cipher.update(input))
    cipher.final()
    tag?.set(cipher.getAuthTag())
  },
  decrypt({ key, iv, input, output, aad, tag }) {
    const decipher = createDecipheriv(algorithm, key, iv) as DecipherGCM
    if (aad !== undefined) decipher.setAAD(aad)
    if (tag !== undefined) decipher.setAuthTag(tag)
    output.set(decipher.update(input))
    try {
      decipher.final()
      return true
    } catch {
      return false
    }
  },
  wipe: () => {},
})

const contexts = new Map<Algorithm, CipherContext>()

function open(algorithm: Algorithm): CipherContext {
  try {
    return nativeContext(algorithm)
  } catch {
    return cryptoContext(algorithm)
  }
}

/** Returns this thread's context. */
export const cipherContext = (algorithm: Algorithm): CipherContext => contexts.getOrInsertComputed(algorithm, open)
