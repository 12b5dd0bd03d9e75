/** A disk whose image is served by `disk-server.ts`, attached as a loop device with direct I/O, and mounted. */
import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'
import { unmountHere } from '../../../src/fuse/real-mount.ts'
import { endWithUs, whenWeEnd } from '../harness/child-processes.ts'
import { until } from '../harness/waiting.ts'
import { IMAGE_NAME } from './disk-image.ts'

export const FILE_SYSTEMS = ['ext4', 'xfs'] as const
export type FileSystemKind = (typeof FILE_SYSTEMS)[number]

const SERVER = join(import.meta.dirname, 'disk-server.ts')

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim()

/** @returns why this machine has no loop devices; undefined if it has */
export function whyNoLoopDevice(): string | undefined {
  if (process.getuid?.() !== 0) return 'loop devices need root'
  try {
    run('losetup', '--find')
    return undefined
  } catch (error) {
    return error instanceof Error ? error.message.trim() : String(error)
  }
}

/** Without discarding free blocks, which would write zeros for each of them. */
const FORMAT: Readonly<Record<FileSystemKind, readonly [string, ...string[]]>> = {
  ext4: ['mkfs.ext4', '-q', '-E', 'nodiscard,lazy_itable_init=0'],
  xfs: ['mkfs.xfs', '-q', '-K'],
}

export class ServedDisk implements AsyncDisposable {
  readonly folder: string
  /** The mount point of the file system. */
  readonly path: string
  readonly #served: string
  readonly #server: ChildProcess
  readonly #forget: () => void
  #device: string | undefined
  #isMounted = false

  private constructor(folder: string, server: ChildProcess) {
    this.folder = folder
    this.path = join(folder, 'disk')
    this.#served = join(folder, 'image')
    this.#server = server
    this.#forget = whenWeEnd(() => {
      this.#detach(true)
      unmountHere(this.#served)
    })
  }

  /** @param folder the folder of the recording, on another disk */
  static async start(folder: string, bytes: number, mode: 'record' | 'replay'): Promise<ServedDisk> {
    for (const name of ['image', 'disk']) mkdirSync(join(folder, name), { recursive: true })
    const server = endWithUs(fork(SERVER, [join(folder, 'image'), folder, `${bytes}`, mode]))
    const disk = new ServedDisk(folder, server)
    await disk.#ready()
    return disk
  }

  async #ready(): Promise<void> {
    const gone = once(this.#server, 'exit').then(([status]) => {
      throw new Error(`disk-server.ts ended with status ${status}`)
    })
    gone.catch(() => {})
    await Promise.race([once(this.#server, 'message'), gone])
  }

  /** Sets the disk to its state after a power cut. It must not be attached. */
  async cutPower(index: number, seed: number): Promise<void> {
    const ready = this.#ready()
    this.#server.send({ index, seed })
    await ready
  }

  attach(): string {
    this.#device = run('losetup', '--find', '--show', '--direct-io=on', join(this.#served, IMAGE_NAME))
    const isDirect = run('losetup', '--noheadings', '--output', 'DIO', this.#device)
    if (isDirect !== '1') throw new Error(`${this.#device} does not use direct I/O`)
    return this.#device
  }

  format(kind: FileSystemKind): void {
    const [program, ...args] = FORMAT[kind]
    run(program, ...args, this.#device ?? this.attach())
  }

  /** Mounts the file system, which replays its journal. */
  mount(kind: FileSystemKind): void {
    run('mount', '-t', kind, this.#device ?? this.attach(), this.path)
    this.#isMounted = true
  }

  /** @param isForced processes that still use the file system keep it until they end */
  #detach(isForced: boolean): void {
    if (this.#isMounted) run('umount', ...(isForced ? ['--lazy'] : []), this.path)
    this.#isMounted = false
    if (this.#device !== undefined) run('losetup', '--detach', this.#device)
    this.#device = undefined
  }

  /** Returns when the file system can no longer write. A process that has ended may still be closing its files. */
  async detach(): Promise<void> {
    await until('the disk is not in use', () => {
      try {
        this.#detach(false)
        return true
      } catch (error) {
        if (!(error instanceof Error && error.message.includes('busy'))) throw error
        return false
      }
    })
    // Each new mount namespace got a copy of the mount, which ends only with its mount point.
    rmdirSync(this.path)
    mkdirSync(this.path)
    await until('the loop device is free', () => run('losetup', '--associated', join(this.#served, IMAGE_NAME)) === '')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#detach(true)
    const ended = once(this.#server, 'exit')
    if (this.#server.exitCode === null && this.#server.kill('SIGTERM')) await ended
    try {
      unmountHere(this.#served)
    } catch {
      // Its server has already unmounted it.
    }
    this.#forget()
  }
}
