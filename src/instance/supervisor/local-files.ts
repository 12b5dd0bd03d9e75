/** The local files of an instance's file servers, which the supervisor keeps open for them. */
import { closeSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { clearMounts } from '../../fuse/real-mount.ts'
import { fileServerSettings } from '../messages/server-command.ts'
import type { InstanceSettingsFile } from '../messages/settings-file.ts'
import { mountPath, openScratchFile, type ScratchFile } from '../resources/instance-folder.ts'
import { endProcessesBelow } from '../resources/leftover-processes.ts'
import { newLocalKey, TemporaryMount } from '../resources/temporary-mount.ts'

const MIB = 1 << 20

type KeyedScratch = ScratchFile & { readonly key: string }

export class LocalFiles {
  readonly temporary: TemporaryMount
  /** Empty until a reader is promoted in place, as its overlay is still needed then. */
  readonly writerScratch: KeyedScratch
  readonly #overlay: KeyedScratch | undefined
  readonly #temporaryKey = newLocalKey()
  readonly #lock: number

  private constructor({ folder, role, overlayMib }: InstanceSettingsFile, lock: number, temporary: TemporaryMount) {
    // A reader's file server determines itself how much of the disk it may use.
    const overlayBytesMax = overlayMib === undefined ? Number.MAX_SAFE_INTEGER : overlayMib * MIB
    this.writerScratch = { ...openScratchFile(folder), key: newLocalKey() }
    if (role === 'reader') this.#overlay = { ...openScratchFile(folder, overlayBytesMax), key: newLocalKey() }
    this.temporary = temporary
    this.#lock = lock
  }

  /** Also leaves an empty mount point. @param lock the descriptor with the lock on the instance's folder */
  static async prepare(settings: InstanceSettingsFile, lock: number): Promise<LocalFiles> {
    const place = mountPath(settings.folder)
    // Left by a supervisor that was killed.
    await endProcessesBelow(place)
    await clearMounts(place)
    await mkdir(place, { recursive: true, mode: 0o755 })
    const temporary = await TemporaryMount.open(settings.folder)
    try {
      return new LocalFiles(settings, lock, temporary)
    } catch (error) {
      temporary.close()
      throw error
    }
  }

  /** Returns the settings and descriptors for the next file server. */
  serverInputs(instance: InstanceSettingsFile, leaseBoard: number | undefined) {
    const overlay = instance.role === 'reader' ? this.#overlay : undefined
    const { fd, bytesMax, key } = overlay ?? this.writerScratch
    return {
      settings: fileServerSettings(instance, bytesMax, { scratch: key, temporary: this.#temporaryKey }, leaseBoard),
      descriptors: [fd, this.#lock, ...this.temporary.descriptors, ...(overlay ? [this.writerScratch.fd] : [])],
    }
  }

  /** Call this after the last file server has ended. */
  close(): void {
    for (const each of [this.#overlay, this.writerScratch]) if (each !== undefined) closeSync(each.fd)
    this.temporary.close()
  }
}
