/**
 * The key that encrypts all backups of a region. The backup store has it only encrypted, and is worthless without it. Users
 * keep a copy as text, to restore after the region's disk is lost.
 */
import { createHash, hkdfSync, randomBytes } from 'node:crypto'
import { StoreError } from '../stores/store-error.ts'

const KEY_BYTES = 32
/** Detects typing errors. */
const CHECK_BYTES = 4

/** The key as text: 48 characters of base64url. */
export type RecoveryKey = string

const checkOf = (key: Uint8Array): Buffer => createHash('sha256').update(key).digest().subarray(0, CHECK_BYTES)

export function newRecoveryKey(): RecoveryKey {
  const key = randomBytes(KEY_BYTES)
  return Buffer.concat([key, checkOf(key)]).toString('base64url')
}

/** @throws StoreError `WrongKey` */
function parseRecoveryKey(text: RecoveryKey): Buffer {
  const bytes = Buffer.from(text, 'base64url')
  const key = bytes.subarray(0, KEY_BYTES)
  const isValid = bytes.length === KEY_BYTES + CHECK_BYTES && checkOf(key).equals(bytes.subarray(KEY_BYTES))
  if (!isValid || bytes.toString('base64url') !== text)
    throw new StoreError(
      'WrongKey',
      'this is not a recovery key: copy the whole text that borealis snapshot key printed',
    )
  return key
}

/** Each use has its own key. @throws StoreError `WrongKey` */
export const deriveKey = (key: RecoveryKey, use: 'encryption' | 'content ids'): Buffer =>
  Buffer.from(hkdfSync('sha256', parseRecoveryKey(key), '', `borealis backup ${use}`, KEY_BYTES))
