/** A spool in a folder. Files are named `AFTER-END`, and are encrypted with a key that is derived from the cluster's. */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { lsn } from '../../protocol/lsn.ts'
import { SEAL_BYTES, seal, unseal } from '../../system/crypto/sealing.ts'
import { integer, record } from '../../system/text/json-fields.ts'
import type { KeptPositions, Spool, SpoolFile } from './spool.ts'

const POSITIONS = 'positions.json'
/** Storage needs the last free space more than a secondary does: a twentieth of the disk, and at most this. */
const RESERVE_BYTES_MAX = 4 * 2 ** 30

const nameOf = ({ after, end }: SpoolFile): string => `${after}-${end}`

export class FolderSpool implements Spool {
  readonly #folder: string
  readonly #key: Uint8Array

  constructor(folder: string, key: Uint8Array) {
    this.#folder = folder
    this.#key = key
    mkdirSync(folder, { recursive: true, mode: 0o700 })
  }

  list(): readonly SpoolFile[] {
    return readdirSync(this.#folder).flatMap((name) => {
      const [, after, end] = /^(\d+)-(\d+)$/.exec(name) ?? []
      if (after === undefined) return []
      const bytes = Math.max(0, statSync(join(this.#folder, name)).size - SEAL_BYTES)
      return [{ after: lsn(Number(after)), end: lsn(Number(end)), bytes }]
    })
  }

  #context(file: SpoolFile): Uint8Array {
    return Buffer.from(`kept log 1 ${basename(this.#folder)} ${nameOf(file)}`)
  }

  async read(file: SpoolFile): Promise<Uint8Array | undefined> {
    try {
      return unseal(this.#key, await readFile(join(this.#folder, nameOf(file))), this.#context(file))
    } catch (error) {
      if (['ENOENT', 'EIO'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
      throw error
    }
  }

  async write(file: SpoolFile, content: Uint8Array): Promise<boolean> {
    const unfinished = join(this.#folder, 'unfinished')
    try {
      const { bavail, blocks, bsize } = statfsSync(this.#folder)
      if (bavail * bsize - content.length < Math.min((blocks * bsize) / 20, RESERVE_BYTES_MAX)) return false
      await writeFile(unfinished, seal(this.#key, content, this.#context(file)), { mode: 0o600 })
      renameSync(unfinished, join(this.#folder, nameOf(file)))
      return true
    } catch {
      // Whatever the cause is, the log must not grow in memory.
      return false
    }
  }

  remove(file: SpoolFile): void {
    rmSync(join(this.#folder, nameOf(file)), { force: true })
  }

  readPositions(): KeptPositions {
    try {
      const entries = Object.entries(record(JSON.parse(readFileSync(join(this.#folder, POSITIONS), 'utf8')), POSITIONS))
      return Object.fromEntries(entries.map(([key, at]) => [key, at === null ? null : lsn(integer(at, key))]))
    } catch {
      // Each secondary says its position when it calls.
      return {}
    }
  }

  writePositions(positions: KeptPositions): void {
    const path = join(this.#folder, POSITIONS)
    try {
      writeFileSync(`${path}.new`, JSON.stringify(positions), { mode: 0o600 })
      renameSync(`${path}.new`, path)
    } catch {
      // Earlier positions only keep more log.
    }
  }
}
