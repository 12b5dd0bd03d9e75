/** Folders that are encrypted by the file system (fscrypt), always with the same key. */
import { closeSync, openSync } from 'node:fs'
import { libc, NativeBytes } from '../../../src/system/libc.ts'

const FS_IOC_ADD_ENCRYPTION_KEY = 0xc050_6617n
const FS_IOC_SET_ENCRYPTION_POLICY = 0x800c_6613n
const KEY_BYTES = 64
/**
 * `struct fscrypt_add_key_arg`: the kernel writes the identifier of the key after its type; the key itself is at the
 * end.
 */
const KEY = { type: 0, identifier: 8, identifierBytes: 16, size: 40, raw: 80 }
const KEY_TYPE_IDENTIFIER = 2
/** `struct fscrypt_policy_v2`: version, modes for contents (AES-256-XTS) and names (AES-256-CTS). */
const POLICY = [2, 1, 4, 0, 0, 0, 0, 0]

function ask(folder: string, request: bigint, argument: NativeBytes): void {
  const fd = openSync(folder, 'r')
  try {
    if (libc.ioctl(fd, request, argument.address) !== 0) throw new Error(`${folder} cannot be encrypted`)
  } finally {
    closeSync(fd)
  }
}

/** Adds the key, which makes encrypted folders readable. @returns the identifier of the key */
export function unlock(mount: string): Uint8Array {
  const key = new NativeBytes(KEY.raw + KEY_BYTES)
  const view = new DataView(key.bytes.buffer)
  view.setUint32(KEY.type, KEY_TYPE_IDENTIFIER, true)
  view.setUint32(KEY.size, KEY_BYTES, true)
  for (let i = 0; i < KEY_BYTES; i++) key.bytes[KEY.raw + i] = i
  ask(mount, FS_IOC_ADD_ENCRYPTION_KEY, key)
  return key.bytes.slice(KEY.identifier, KEY.identifier + KEY.identifierBytes)
}

/** Enables encryption for an empty folder. */
export function encrypt(folder: string, identifier: Uint8Array): void {
  const policy = new NativeBytes(POLICY.length + identifier.length)
  policy.bytes.set([...POLICY, ...identifier])
  ask(folder, FS_IOC_SET_ENCRYPTION_POLICY, policy)
}
