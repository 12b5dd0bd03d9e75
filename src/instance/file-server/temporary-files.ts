/**
 * The temporary files of an engine: sorts, temporary tables, and changes that a reader has received. They are in a mount of their
 * own, for which the kernel keeps writes and sends them later, in large pieces. So they are nearly as fast as on the local disk,
 * and files that are deleted early never get there. The files of the volume cannot be in such a mount, because it does not keep
 * the order of writes.
 *
 * The content is in an encrypted file on the local disk, whose key ends with the instance.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { EncryptedDevice } from '../../filesystem/devices/encrypted-device.ts'
import { FileSystem } from '../../filesystem/file-system.ts'
import { type FuseMount, type HandedDescriptor, serveFiles } from '../../fuse/fuse-mount.ts'
import { BlockCipher } from '../../system/crypto/block-cipher.ts'
import { SparseFile } from '../../system/files/sparse-file.ts'
import { localClock } from '../files/local-clock.ts'
import { formatIfNew, type TemporaryFilesLeft } from '../files/volume-files.ts'
import { ServedLogFolder } from './served-log-folder.ts'

/** Larger blocks take less time for each byte, but more for small files. */
const BLOCK_BYTES = 16 << 10
const SPACE_RETRY_MS = 250
/** How often a full disk is reported. */
const FULL_MS = 60_000

export interface TemporaryFilesOptions {
  readonly mounted: HandedDescriptor
  /** The descriptor of the file with the content. */
  readonly content: number
  /** The key, in base64. */
  readonly key: string
  readonly left: TemporaryFilesLeft | undefined
  readonly onError: (what: string, error: unknown) => void
}

/** Resolves after a moment. Writes wait until there is space, as the engine has been told that they are done. */
function spaceWait(onError: TemporaryFilesOptions['onError']): () => Promise<void> {
  let reportedAtMs = Number.NEGATIVE_INFINITY
  return () => {
    if (performance.now() - reportedAtMs > FULL_MS) {
      reportedAtMs = performance.now()
      onError('temporary files', new Error('the local disk is full: writes wait until there is space'))
    }
    return pause(SPACE_RETRY_MS)
  }
}

export class TemporaryFiles {
  readonly #device: EncryptedDevice
  readonly #files: FileSystem
  readonly #options: TemporaryFilesOptions
  #mount: FuseMount | undefined
  #logFolder: ServedLogFolder | undefined

  private constructor(device: EncryptedDevice, files: FileSystem, options: TemporaryFilesOptions) {
    this.#device = device
    this.#files = files
    this.#options = options
  }

  static async open(options: TemporaryFilesOptions): Promise<TemporaryFiles> {
    const { content, key, left, onError } = options
    const device = new EncryptedDevice({
      file: new SparseFile(content),
      cipher: new BlockCipher(Buffer.from(key, 'base64')),
      blockBytes: BLOCK_BYTES,
      waitForSpace: spaceWait(onError),
    })
    // An earlier file server may have used it.
    await formatIfNew(device)
    const files = await FileSystem.attach(device, { now: localClock, stillOpen: left?.openOrphans ?? [] })
    return new TemporaryFiles(device, files, options)
  }

  get path(): string {
    return this.#options.mounted.path
  }

  /** Adds a folder in which this process creates files for the engine. Call it before `serve`. */
  async addLogFolder(name: string, owner: { readonly uid: number; readonly gid: number }): Promise<ServedLogFolder> {
    this.#logFolder = await ServedLogFolder.open(this.#files, name, owner)
    return this.#logFolder
  }

  serve(): void {
    const { mounted, left, onError } = this.#options
    this.#mount = serveFiles(mounted, this.#files, {
      keepsWrites: true,
      isDirect: () => false,
      isVolatile: (file) => this.#logFolder?.has(file) === true,
      // Requests for the files of the volume should not wait for several of these.
      requestsPerTurnMax: 1,
      inherited: left?.openOrphans ?? [],
      onFailure: onError,
    })
  }

  /** Stops serving for the next file server. */
  async leave(): Promise<TemporaryFilesLeft> {
    await this.#mount?.leave()
    // Copies of the log may still be in progress.
    this.#device.close()
    return { openOrphans: this.#files.openOrphans }
  }
}
