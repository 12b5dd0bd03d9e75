/**
 * Files with which an engine and the region exchange the data of a call. They are in a folder of the engine's user. When we are
 * root, a program that has taken over the engine must not be able to read or change other files through them.
 */

import { type FileHandle, lutimes, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { isRequestId } from '../../engine/interface/engine-messages.ts'
import { TRANSFER_FOLDER } from '../../engine/interface/sql-request.ts'
import { runFolder } from '../../instance/resources/instance-folder.ts'
import {
  below,
  type ConfinedPath,
  openFile,
  readPart,
  statEntry,
  withEntry,
  withFolder,
} from '../../system/files/confined-files.ts'
import { createOwned } from '../../system/files/owned-files.ts'
import type { Account } from '../../system/process/account.ts'
import { UserError } from '../../system/user-error.ts'
import { type Home, instanceFolder } from '../home/home.ts'
import type { Transfer, TransferContent } from '../interface/transfer-operations.ts'

/** SQL functions stop waiting when the region has not renewed this for 30 s. */
const HEARTBEAT_MS = 5000
/** Storage nodes on the same disk need it. */
const RESERVED_BYTES = 2 ** 30

export const transferFolder = (home: Home, instance: string): string =>
  join(runFolder(instanceFolder(home, instance)), TRANSFER_FOLDER)

export class TransferFile implements Transfer {
  readonly #path: ConfinedPath
  readonly #working: ConfinedPath
  readonly #folder: ConfinedPath
  readonly #owner: Account

  private constructor(folder: string, id: string, { uid, gid }: Account) {
    this.#folder = below(folder)
    this.#path = below(folder, id)
    this.#working = below(folder, `${id}.working`)
    this.#owner = { uid, gid }
  }

  /** @throws UserError for an id that no SQL function has created */
  static async of(folder: string, id: string): Promise<TransferFile> {
    if (!isRequestId(id)) throw new UserError('the request has an invalid id')
    return new TransferFile(folder, id, await withFolder(below(folder), (opened) => stat(opened)))
  }

  /** The account that new files get; only root can give files away. */
  get #account(): Account | undefined {
    return process.getuid?.() === 0 ? this.#owner : undefined
  }

  async beginWork(): Promise<() => void> {
    const path = this.#working
    // Some calls must not be repeated, and it is unknown how far this one got.
    if ((await statEntry(path)) !== undefined) throw new UserError('the region was restarted during the call')
    await (await createOwned(path, this.#account)).close()
    const timer = setInterval(() => {
      const now = Date.now() / 1000
      withEntry(path, (entry) => lutimes(entry, now, now)).catch(() => {})
    }, HEARTBEAT_MS)
    return () => clearInterval(timer)
  }

  async read<T>(use: (content: TransferContent) => Promise<T>): Promise<T> {
    await using file = await openFile(this.#path)
    const found = await file.stat()
    if (found.uid !== this.#owner.uid) throw new UserError('the data of the request cannot be read')
    return await use({ bytes: found.size, read: (offset, length) => readPart(file, offset, length) })
  }

  async write(content: AsyncIterable<Uint8Array>): Promise<number> {
    const { bavail, bsize } = await withFolder(this.#folder, (folder) => statfs(folder))
    const bytesMax = Math.max(0, (bavail * bsize - RESERVED_BYTES) / 2)
    const file: FileHandle = await createOwned(this.#path, this.#account)
    let bytes = 0
    try {
      for await (const part of content) {
        bytes += part.length
        if (bytes > bytesMax) throw new UserError('the object is too large for the free disk space')
        await file.writeFile(part)
      }
      return bytes
    } catch (error) {
      await file.truncate()
      throw error
    } finally {
      await file.close()
    }
  }
}
