/**
 * Tells the kernel about changes that it has not made. It waits for locks whose holders may wait for a reply: so another thread
 * writes these notifications, and requests must be served meanwhile.
 */
import { write } from 'node:fs'
import { promisify } from 'node:util'
import type { ByteName, Ino } from '../filesystem/interface/file-operations.ts'
import { NOTIFY_INVAL_ENTRY, NOTIFY_INVAL_INODE, OUT_HEADER_BYTES } from './kernel-abi.ts'

export interface CachedName {
  readonly parent: Ino
  readonly name: ByteName
}

/** Both notifications begin with a node. */
async function notify(fd: number, code: number, node: Ino, rest: Buffer): Promise<void> {
  const message = Buffer.concat([Buffer.alloc(OUT_HEADER_BYTES + 8), rest])
  message.writeUInt32LE(message.length, 0)
  message.writeInt32LE(code, 4)
  message.writeBigUInt64LE(BigInt(node), OUT_HEADER_BYTES)
  await promisify(write)(fd, message).catch((error: NodeJS.ErrnoException) => {
    // The kernel has not cached it.
    if (error.code !== 'ENOENT') throw error
  })
}

export function forgetName(fd: number, { parent, name }: CachedName): Promise<void> {
  // The length of the name, flags, and the name with a null byte.
  const rest = Buffer.alloc(8 + name.length + 1)
  rest.writeUInt32LE(name.length)
  rest.write(name, 8, 'latin1')
  return notify(fd, NOTIFY_INVAL_ENTRY, parent, rest)
}

/** An offset and a length of 0 mean the whole file. */
export const forgetPages = (fd: number, file: Ino): Promise<void> =>
  notify(fd, NOTIFY_INVAL_INODE, file, Buffer.alloc(16))
