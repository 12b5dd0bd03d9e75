/**
 * A disk in a file, with a file system, whose power can be cut: everything that the kernel has not written to the disk
 * is lost. Needs root and the programs that create the file system.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { whenWeEnd } from '../harness/child-processes.ts'

export interface LoopDiskOptions {
  /** The command that creates the file system, without the device. */
  readonly make: readonly [string, ...string[]]
  readonly mib: number
  readonly mountOptions?: readonly string[]
  /** Mount options that permit mounting a copy while the original is mounted. */
  readonly copyOptions?: readonly string[]
  /** A second device, for example for the journal. */
  readonly second?: {
    /** A command to run before the file system is created. */
    readonly make?: readonly [string, ...string[]]
    /** Additional arguments for `make` of the file system. */
    readonly makeArguments: (device: string) => readonly string[]
    readonly mountOption: (device: string) => string
  }
}

const run = (command: string, ...args: readonly string[]): string =>
  execFileSync(command, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim()

function attempt(command: string, ...args: readonly string[]): void {
  try {
    run(command, ...args)
  } catch {
    // It was already removed.
  }
}

const SECOND_MIB = 128

export class LoopDisk {
  /** The mount point. */
  readonly folder: string
  readonly #root: string
  readonly #options: LoopDiskOptions
  readonly #devices: string[] = []
  readonly #forget: () => void

  /** @throws Error if a program is missing or the kernel refuses */
  constructor(options: LoopDiskOptions) {
    this.#options = options
    this.#root = mkdtempSync(join(tmpdir(), 'borealis-loop-'))
    this.folder = join(this.#root, 'mount')
    this.#forget = whenWeEnd(() => this.#release())
    mkdirSync(this.folder)
    try {
      const second = options.second && this.#image('second', SECOND_MIB)
      const main = this.#image('main', options.mib)
      if (second !== undefined && options.second?.make !== undefined) run(...options.second.make, second)
      const [command, ...args] = options.make
      run(command, ...args, ...(second === undefined ? [] : (options.second?.makeArguments(second) ?? [])), main)
      this.#mount(main, second)
    } catch (error) {
      this.remove()
      throw error
    }
  }

  #image(name: string, mib: number): string {
    const path = join(this.#root, name)
    writeFileSync(path, '')
    truncateSync(path, mib * 2 ** 20)
    return this.#attach(path)
  }

  #attach(path: string): string {
    const device = run('losetup', '--find', '--show', path)
    this.#devices.push(device)
    return device
  }

  #mount(main: string, second: string | undefined, more: readonly string[] = []): void {
    const { mountOptions = [], second: secondOptions } = this.#options
    const options = [...mountOptions, ...more]
    if (second !== undefined && secondOptions !== undefined) options.push(secondOptions.mountOption(second))
    run('mount', ...(options.length === 0 ? [] : ['-o', options.join(',')]), main, this.folder)
  }

  #detach(): void {
    attempt('umount', '--lazy', this.folder)
    for (const device of this.#devices.splice(0)) attempt('losetup', '--detach', device)
  }

  /** Cuts the power, and mounts the remaining content at the same path. */
  cutPower(): void {
    const names = this.#options.second === undefined ? ['main'] : ['second', 'main']
    // Everything that was written to the loop device is in the cache of its file, and so in a copy of it.
    for (const name of names) run('cp', '--sparse=always', join(this.#root, name), join(this.#root, `${name}-cut`))
    this.#detach()
    const devices = names.map((name) => this.#attach(join(this.#root, `${name}-cut`)))
    this.#mount(devices.at(-1) as string, devices.length === 1 ? undefined : devices[0], this.#options.copyOptions)
  }

  #release(): void {
    this.#detach()
    rmSync(this.#root, { recursive: true, force: true })
  }

  remove(): void {
    this.#release()
    this.#forget()
  }
}

/** @returns undefined, after skipping the test with the reason, if this machine cannot have such a disk */
export function loopDiskFor(test: TestContext, options: LoopDiskOptions): LoopDisk | undefined {
  try {
    return new LoopDisk(options)
  } catch (error) {
    const { stderr, message } = error as Error & { stderr?: string }
    test.skip((stderr?.trim() || message).split('\n', 1)[0])
    return undefined
  }
}
