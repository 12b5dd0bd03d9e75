/**
 * File systems that are small enough for tests to fill them. Needs the permission to mount.
 */
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  statfsSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { whenWeEnd } from '../harness/child-processes.ts'

const BALLAST = 'ballast'
const SMALLEST_CHUNK_BYTES = 16 << 10
const CHUNKS = [1 << 20, SMALLEST_CHUNK_BYTES].map((bytes) => new Uint8Array(bytes))

export type FileSystemKind = 'tmpfs' | 'ext4'

function run(command: string, ...args: string[]): string | undefined {
  const { status, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (error !== undefined) return error.message
  return status === 0 ? undefined : stderr.trim() || `${command} ended with status ${status}`
}

/** A mounted file system, which is unmounted when this process ends, at the latest. */
export class SmallFileSystem {
  readonly folder: string
  readonly #image: string | undefined
  readonly #forget: () => void

  private constructor(folder: string, image: string | undefined) {
    this.folder = folder
    this.#image = image
    this.#forget = whenWeEnd(() => this.#remove())
  }

  /** Creates a folder and mounts on it. @throws Error if that is not permitted */
  static mount(kind: FileSystemKind, folder: string, bytes: number): SmallFileSystem {
    mkdirSync(folder, { recursive: true })
    const image = kind === 'ext4' ? `${folder}.image` : undefined
    let problem: string | undefined
    if (image === undefined) problem = run('mount', '-t', 'tmpfs', '-o', `size=${bytes}`, 'borealis-test', folder)
    else {
      writeFileSync(image, '')
      truncateSync(image, bytes)
      problem = run('mkfs.ext4', '-q', '-m', '0', image) ?? run('mount', '-o', 'loop', image, folder)
    }
    if (problem === undefined) return new SmallFileSystem(folder, image)
    if (image !== undefined) unlinkSync(image)
    throw new Error(`${kind} cannot be mounted: ${problem}`)
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.folder)
    return bavail * bsize
  }

  /** Fills the file system up to this number of free bytes, until `removeBallast`. */
  fill(leave: number): void {
    if (this.freeBytes - leave < SMALLEST_CHUNK_BYTES) return
    const file = openSync(join(this.folder, BALLAST), 'a')
    try {
      for (const chunk of CHUNKS) while (this.freeBytes - leave >= chunk.length) writeSync(file, chunk)
      // The blocks must be allocated on disk, or the file system may still give them to other files.
      fsyncSync(file)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    } finally {
      closeSync(file)
    }
  }

  removeBallast(): void {
    unlinkSync(join(this.folder, BALLAST))
  }

  unmount(): void {
    this.#remove()
    this.#forget()
  }

  #remove(): void {
    // Lazily, because a process that was just killed may still have files open.
    run('umount', '-l', this.folder)
    if (this.#image !== undefined) run('rm', '-f', this.#image)
  }
}

/** @returns why this machine cannot mount file systems of a kind; undefined if it can */
export function whyNotMountable(kind: FileSystemKind): string | undefined {
  const home = mkdtempSync(join(tmpdir(), 'borealis-mount-'))
  const folder = join(home, 'x')
  try {
    SmallFileSystem.mount(kind, folder, 16 << 20).unmount()
    return undefined
  } catch (error) {
    return (error as Error).message
  } finally {
    run('rm', '-rf', home)
  }
}
