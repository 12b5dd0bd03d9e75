/**
 * Decrypts chunks of layers with the OpenSSL that is part of Node, with one context and no allocation. Hot path
 * (`npm run bench -- cold`): `node:crypto` spends more time on its objects than on 16 KiB. It is the fallback for builds of Node
 * that do not export the library's functions.
 */
import type { KeyObject } from 'node:crypto'
import { addressOf, ffi, NativeBytes } from '../../system/libc.ts'
import { decrypt, HEAD_BYTES, KEY_BYTES, NONCE_BYTES } from './message-cipher.ts'

export interface Decryption {
  /**
   * Decrypts a message (`message-cipher.ts`).
   * @returns the plaintext, valid until the next call; undefined if the message is not authentic
   */
  decrypt(key: KeyObject, message: Uint8Array, context: Uint8Array): Uint8Array | undefined
  /** Overwrites the last key and plaintext, which the garbage collector would never free. */
  wipe(): void
}

/** `EVP_CTRL_AEAD_SET_TAG` */
const SET_TAG = 0x11
const CONTEXT_BYTES_MAX = 32

function nativeDecryption(bytesMax: number): Decryption {
  const { functions: ssl } = ffi.dlopen(null, {
    EVP_CIPHER_CTX_new: { return: 'pointer', arguments: [] },
    EVP_aes_256_gcm: { return: 'pointer', arguments: [] },
    EVP_DecryptInit_ex: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'pointer'] },
    EVP_DecryptUpdate: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer', 'pointer', 'i32'] },
    EVP_DecryptFinal_ex: { return: 'i32', arguments: ['pointer', 'pointer', 'pointer'] },
    EVP_CIPHER_CTX_ctrl: { return: 'i32', arguments: ['pointer', 'i32', 'i32', 'pointer'] },
  })
  const cipher = ssl.EVP_CIPHER_CTX_new()
  if (ssl.EVP_DecryptInit_ex(cipher, ssl.EVP_aes_256_gcm(), 0n, 0n, 0n) !== 1) throw new Error('OpenSSL has no AES-GCM')
  const plain = new NativeBytes(bytesMax)
  const keyBytes = new NativeBytes(KEY_BYTES)
  const contextBytes = new NativeBytes(CONTEXT_BYTES_MAX)
  const written = new NativeBytes(Int32Array.BYTES_PER_ELEMENT)
  const [tagAt, textAt] = [BigInt(NONCE_BYTES), BigInt(HEAD_BYTES)]
  /** Each layer has its own key, and exporting one takes microseconds. */
  const exported = new WeakMap<KeyObject, Uint8Array>()
  const exportKey = (key: KeyObject): Uint8Array => key.export()
  const decryptMessage: Decryption['decrypt'] = (key, message, context) => {
    const length = message.length - HEAD_BYTES
    if (length < 0 || length > bytesMax) return undefined
    keyBytes.bytes.set(exported.getOrInsertComputed(key, exportKey))
    contextBytes.bytes.set(context)
    const nonce = addressOf(message)
    const isAuthentic =
      ssl.EVP_DecryptInit_ex(cipher, 0n, 0n, keyBytes.address, nonce) === 1 &&
      ssl.EVP_DecryptUpdate(cipher, 0n, written.address, contextBytes.address, context.length) === 1 &&
      ssl.EVP_DecryptUpdate(cipher, plain.address, written.address, nonce + textAt, length) === 1 &&
      ssl.EVP_CIPHER_CTX_ctrl(cipher, SET_TAG, HEAD_BYTES - NONCE_BYTES, nonce + tagAt) === 1 &&
      ssl.EVP_DecryptFinal_ex(cipher, plain.address, written.address) === 1
    return isAuthentic ? plain.bytes.subarray(0, length) : undefined
  }
  const wipe = (): void => {
    plain.bytes.fill(0)
    keyBytes.bytes.fill(0)
    // Replaces the key schedule in the context.
    ssl.EVP_DecryptInit_ex(cipher, 0n, 0n, keyBytes.address, 0n)
  }
  return { decrypt: decryptMessage, wipe }
}

export const cryptoDecryption: Decryption = {
  decrypt: (key, message, context) => decrypt(key, message, message.subarray(HEAD_BYTES), context),
  wipe: () => {},
}

/** @param bytesMax the longest plaintext */
export function openDecryption(bytesMax: number): Decryption {
  try {
    return nativeDecryption(bytesMax)
  } catch {
    return cryptoDecryption
  }
}
