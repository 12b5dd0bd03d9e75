/** Mounts a file system at a path, serves it in this process, and unmounts it. */
import type { FileOperations } from '../filesystem/interface/file-operations.ts'
import { type DeviceOptions, type EndReason, FuseDevice } from './real-device.ts'
import { openAndMount, resolveMountPoint, unmount } from './real-mount.ts'
import type { FuseServer } from './server.ts'

/** How long `unmount` waits for programs to close their files. */
const RELEASE_MS_MAX = 5000

export interface MountOptions extends Omit<DeviceOptions, 'files' | 'generation' | 'inherited'> {
  /** @defaultValue /dev/fuse */
  readonly device?: string
}

export class FuseMount {
  readonly path: string
  readonly #device: FuseDevice

  constructor(path: string, device: FuseDevice) {
    this.path = path
    this.#device = device
  }

  get server(): FuseServer {
    return this.#device.server
  }

  /** Resolves when the file system cannot be used any more, for whatever reason. */
  get ended(): Promise<EndReason> {
    return this.#device.ended
  }

  /** Waits until the last file is closed. After `releaseMsMax`, operations on open files fail with ENOTCONN. */
  async unmount({ releaseMsMax = RELEASE_MS_MAX } = {}): Promise<void> {
    const cut = setTimeout(() => this.#device.close(), releaseMsMax)
    try {
      await unmount(this.path)
      await this.#device.ended
    } finally {
      clearTimeout(cut)
      this.#device.close()
    }
  }

  /** Stops serving for a successor on the same descriptor: answers all requests, and waits until everything is durable. */
  leave(keepsDescriptor = false): Promise<void> {
    return this.#device.leave(keepsDescriptor)
  }

  /** Stops serving at once: all requests fail with ENOTCONN. The file system stays mounted. */
  abort(): void {
    this.#device.close()
  }
}

/** @throws MountError */
export async function mountFiles(
  path: string,
  files: FileOperations,
  { device, ...options }: MountOptions = {},
): Promise<FuseMount> {
  const fd = await openAndMount(path, device)
  return new FuseMount(resolveMountPoint(path), new FuseDevice(fd, { ...options, files }))
}

/** A mounted descriptor that a server gets from its keeper (`descriptor-keeper.ts`). */
export interface HandedDescriptor {
  readonly fd: number
  readonly path: string
  /** 0 for the first server. */
  readonly generation: number
}

/** Serves a descriptor that another process has opened and mounted, and keeps open. */
export const serveFiles = (
  { fd, path, generation }: HandedDescriptor,
  files: FileOperations,
  options: Omit<DeviceOptions, 'files' | 'generation'> = {},
): FuseMount => new FuseMount(path, new FuseDevice(fd, { ...options, files, generation }))
