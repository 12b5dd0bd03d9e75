/** A log file that is replaced when it is large. Earlier ones are kept as `NAME.1` (the newest), `NAME.2` and so on. */
import { closeSync, fstatSync, openSync, renameSync, writeSync } from 'node:fs'

export interface RotatedLogOptions {
  readonly bytesMax: number
  /** The number of earlier files. */
  readonly keptMax: number
}

/** Returns the paths of a log's earlier files, the newest first. */
export const earlierLogs = (path: string, keptMax: number): string[] =>
  Array.from({ length: keptMax }, (_, i) => `${path}.${i + 1}`)

/** Renames `newest` to `PATH.1`, after making room for it. The oldest file is deleted. */
export function shiftLogs(path: string, keptMax: number, newest = path): void {
  const names = [newest, ...earlierLogs(path, keptMax)]
  for (let i = names.length - 1; i > 0; i--) {
    try {
      renameSync(names[i - 1] as string, names[i] as string)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}

export class RotatedLog {
  readonly #path: string
  readonly #options: RotatedLogOptions
  #fd: number
  #bytes: number

  constructor(path: string, options: RotatedLogOptions) {
    this.#path = path
    this.#options = options
    this.#fd = openSync(path, 'a', 0o600)
    this.#bytes = fstatSync(this.#fd).size
  }

  /** Returns when the kernel has the line. */
  write(line: string): void {
    if (this.#bytes >= this.#options.bytesMax) this.#rotate()
    this.#bytes += writeSync(this.#fd, `${line}\n`)
  }

  #rotate(): void {
    shiftLogs(this.#path, this.#options.keptMax)
    const fd = openSync(this.#path, 'a', 0o600)
    closeSync(this.#fd)
    this.#fd = fd
    this.#bytes = 0
  }

  close(): void {
    closeSync(this.#fd)
  }
}
