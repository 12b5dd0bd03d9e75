/**
 * A file that only takes up space. When other programs have filled the disk completely, it is deleted, so that the region can
 * write what it needs to continue: the state of storage nodes, the control plane's database, settings and logs.
 */
import { existsSync, rmSync, statfsSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'

const MIB = 1 << 20
export const RESERVE_BYTES = 48 * MIB
/** The file is deleted when less than this is free. */
const RELEASE_BYTES = 16 * MIB
/** The file is created when at least this is free. */
const CREATE_BYTES = 2048 * MIB
const ZEROS = new Uint8Array(MIB)

export const freeBytesAt = (folder: string): number => {
  const { bavail, bsize } = statfsSync(folder)
  return bavail * bsize
}

export class SpaceReserve {
  readonly #path: string
  readonly #freeBytes: () => number
  #state: 'none' | 'creating' | 'exists'
  /** Resolves when the file that is being created exists, or could not be created. */
  created: Promise<void> = Promise.resolve()

  constructor(path: string, freeBytes = (): number => freeBytesAt(dirname(path))) {
    this.#path = path
    this.#freeBytes = freeBytes
    this.#state = existsSync(path) ? 'exists' : 'none'
  }

  /** Deletes the file if the disk is full. Call it before anything is started, too. @returns whether it has deleted the file */
  releaseIfFull(): boolean {
    if (this.#state !== 'exists' || this.#freeBytes() >= RELEASE_BYTES) return false
    rmSync(this.#path, { force: true })
    this.#state = 'none'
    return true
  }

  /** Deletes or creates the file. Call it every few seconds. */
  update(): void {
    if (this.releaseIfFull() || this.#state !== 'none' || this.#freeBytes() < CREATE_BYTES) return
    this.#state = 'creating'
    this.created = this.#create()
  }

  /** Asynchronous, as this writes 48 MiB. */
  async #create(): Promise<void> {
    const temporary = `${this.#path}.tmp`
    try {
      const file = await open(temporary, 'w', 0o600)
      try {
        for (let written = 0; written < RESERVE_BYTES; written += ZEROS.length) await file.write(ZEROS)
        await file.sync()
      } finally {
        await file.close()
      }
      await rename(temporary, this.#path)
      this.#state = 'exists'
    } catch {
      // It is tried again later: the file is needed only when the disk is full.
      await rm(temporary, { force: true })
      this.#state = 'none'
    }
  }
}
