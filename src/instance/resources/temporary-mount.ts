/**
 * The supervisor's part of the temporary files of an engine: the mount, the file that contains them, and its key. The file server
 * serves them (`temporary-files.ts`); its successors get the same descriptors and the same key.
 */

import { randomBytes } from 'node:crypto'
import { closeSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { MountDescriptor } from '../../fuse/mount-descriptor.ts'
import { clearMounts, openAndMount, resolveMountPoint, unmountHere } from '../../fuse/real-mount.ts'
import { BLOCK_KEY_BYTES } from '../../system/crypto/block-cipher.ts'
import { openTemporaryFile, temporaryFolder } from './instance-folder.ts'

/** Keys in base64. They are only in the memory of the supervisor and its file servers, and new at each start. */
export interface LocalKeys {
  /** The key of the scratch file. */
  readonly scratch: string
  readonly temporary: string
}

export const newLocalKey = (): string => randomBytes(BLOCK_KEY_BYTES).toString('base64')

export class TemporaryMount {
  /** The mounted descriptor, and the file with the content. */
  readonly descriptors: readonly [mounted: MountDescriptor, content: number]
  readonly #path: string
  #isClosed = false

  private constructor(path: string, descriptors: readonly [MountDescriptor, number]) {
    this.#path = path
    this.descriptors = descriptors
  }

  /** The caller has locked the instance's folder. @throws MountError */
  static async open(folder: string): Promise<TemporaryMount> {
    const path = resolveMountPoint(temporaryFolder(folder))
    await clearMounts(path)
    await mkdir(path, { recursive: true, mode: 0o755 })
    const mounted = new MountDescriptor(await openAndMount(path))
    return new TemporaryMount(path, [mounted, openTemporaryFile(folder)])
  }

  /**
   * Closes the mount after the file server has ended. No other process has the descriptors, so the content is deleted, and
   * unmounting does not block.
   */
  close(): void {
    this.closeDescriptors()
    unmountHere(this.#path, 'cut')
  }

  /** Waiting callers get ENOTCONN as soon as the file server has ended. */
  closeDescriptors(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const [mounted, content] = this.descriptors
    mounted.close()
    closeSync(content)
  }
}
