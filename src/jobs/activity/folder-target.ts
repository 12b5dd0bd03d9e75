/** Writes records into files, one a line: `aws-rds-das-cluster-ID/2026-12-21-14.jsonl`, a file for each hour in UTC. */
import { mkdir, open, readdir, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { sizeText } from '../../system/text/size-text.ts'
import type { ActivityTarget } from './activity-target.ts'

/** The free space that databases need on the same disk. */
const FREE_BYTES_MIN = 2 ** 31
const FILE = /^\d{4}-\d\d-\d\d-\d\d\.jsonl$/
const NEWLINE = 0x0a

const fileName = (nowMs: number): string => `${new Date(nowMs).toISOString().slice(0, 13).replace('T', '-')}.jsonl`

export class FolderTarget implements ActivityTarget {
  readonly #folder: string
  readonly #keptMs: number | null
  readonly #now: () => number
  readonly #files = new Map<string, string>()

  /** @param keptMs how long files are kept; null: for ever */
  constructor(folder: string, keptMs: number | null, now: () => number = Date.now) {
    this.#folder = folder
    this.#keptMs = keptMs
    this.#now = now
  }

  async put(stream: string, _source: string, records: readonly string[]): Promise<void> {
    const folder = join(this.#folder, stream)
    const name = fileName(this.#now())
    if (this.#files.get(stream) !== name) {
      await mkdir(folder, { recursive: true, mode: 0o700 })
      await this.#deleteOld(folder)
    }
    const { bavail, bsize } = await statfs(folder)
    if (bavail * bsize < FREE_BYTES_MIN)
      throw new Error(
        `${this.#folder} needs ${sizeText(FREE_BYTES_MIN)} of free space, and has ${sizeText(bavail * bsize)}`,
      )
    const file = await open(join(folder, name), 'a+', 0o600)
    try {
      const { size } = await file.stat()
      const last = size === 0 ? undefined : (await file.read(Buffer.alloc(1), 0, 1, size - 1)).buffer[0]
      // The last write may have been interrupted.
      const start = last === undefined || last === NEWLINE ? '' : '\n'
      await file.appendFile(`${start}${records.join('\n')}\n`)
      await file.datasync()
    } finally {
      await file.close()
    }
    this.#files.set(stream, name)
  }

  async #deleteOld(folder: string): Promise<void> {
    if (this.#keptMs === null) return
    for (const name of await readdir(folder)) {
      const path = join(folder, name)
      if (FILE.test(name) && this.#now() - (await stat(path)).mtimeMs > this.#keptMs) await rm(path, { force: true })
    }
  }
}
