/**
 * Runs programs of a private installation with the libraries that were installed with them, through the dynamic loader of that
 * installation: those of the host may be older.
 */
import { existsSync, readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { EngineError } from '../interface/engine-error.ts'
import { runProgram } from '../process/program.ts'

/** The loader's name and the folder of libraries, by `process.arch`. */
const PLATFORMS: Readonly<Record<string, { readonly loader: string; readonly libraries: string }>> = {
  x64: { loader: 'ld-linux-x86-64.so.2', libraries: 'x86_64-linux-gnu' },
  arm64: { loader: 'ld-linux-aarch64.so.1', libraries: 'aarch64-linux-gnu' },
}

const CHECK_DEADLINE_MS = 30_000

export class PrivatePrograms {
  readonly #prefix: string
  readonly #loader: string
  readonly #libraries: readonly string[]

  /** @param prefix the folder that has the place of `/` @throws EngineError `NotInstalled` */
  constructor(prefix: string, architecture: string = process.arch) {
    const platform = PLATFORMS[architecture]
    // Older distributions have separate folders for libraries that programs need early.
    const folders = ['usr/lib', 'lib'].map((folder) => join(prefix, folder, platform?.libraries ?? ''))
    this.#prefix = prefix
    this.#libraries = folders.filter((folder) => existsSync(folder))
    const folder = this.#libraries.find((each) => readdirSync(each).includes(platform?.loader ?? ''))
    if (platform === undefined || folder === undefined)
      throw new EngineError('NotInstalled', `${prefix} has no dynamic loader for ${architecture}`)
    this.#loader = join(folder, platform.loader)
  }

  /** The loader and the folders of libraries, relative to the prefix. */
  get relativePaths(): { readonly loader: string; readonly libraries: readonly string[] } {
    const within = (path: string): string => relative(this.#prefix, path)
    return { loader: within(this.#loader), libraries: this.#libraries.map(within) }
  }

  #loaderArguments(...more: readonly string[]): readonly string[] {
    return ['--inhibit-cache', '--library-path', this.#libraries.join(':'), ...more]
  }

  /** @param path relative to the prefix @returns a command line, to which the program's arguments are appended */
  command(path: string): readonly [string, ...string[]] {
    const program = join(this.#prefix, path)
    return [this.#loader, ...this.#loaderArguments('--argv0', program), program]
  }

  /** @throws EngineError `NotInstalled` when the program needs a library that is not installed with it */
  async check(path: string): Promise<void> {
    const args = this.#loaderArguments('--list', join(this.#prefix, path))
    const { status, output, errors } = await runProgram(this.#loader, args, { deadlineMs: CHECK_DEADLINE_MS })
    const missing = missingLibraries(output, this.#prefix)
    if (status === 0 && missing.length === 0) return
    const problem = missing.length > 0 ? `it lacks ${missing.join(', ')}` : (errors.trim().split('\n')[0] ?? '')
    throw new EngineError('NotInstalled', `${path} cannot run: ${problem}`)
  }
}

/** @param output of `ld.so --list`: lines such as `libc.so.6 => /path/libc.so.6 (0x00007f...)` */
export const missingLibraries = (output: string, prefix: string): readonly string[] =>
  output.split('\n').flatMap((line) => {
    const [, name, path] = /^\s*(\S+) => (.*?)(?: \(0x|$)/.exec(line) ?? []
    return name === undefined || path?.startsWith(`${prefix}/`) ? [] : [name]
  })
