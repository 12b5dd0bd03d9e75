/** Writes PostgreSQL's log into files with the names that RDS uses, and rotates them by age and size. */
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { openOwnedLog } from '../../../system/files/owned-files.ts'
import type { Account } from '../../../system/process/account.ts'

export interface LogRotation {
  /** 0: no limit; the same applies to `bytes`. */
  readonly ageMs: number
  readonly bytes: number
}

const MINUTE_MS = 60_000
const AGE_UNITS: Readonly<Record<string, number>> = {
  us: 0.001,
  ms: 1,
  s: 1000,
  min: MINUTE_MS,
  h: 60 * MINUTE_MS,
  d: 1440 * MINUTE_MS,
}
const SIZE_UNITS: Readonly<Record<string, number>> = { B: 1, kB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30, TB: 2 ** 40 }

/** Parses a number with a unit as PostgreSQL does; undefined if it is invalid. */
function parseAmount(given: string, units: Readonly<Record<string, number>>, unit: string): number | undefined {
  const [, number, named = unit] = /^\s*(\d+(?:\.\d+)?)\s*([A-Za-z]+)?\s*$/.exec(given) ?? []
  const factor = units[named]
  return number === undefined || factor === undefined ? undefined : Number(number) * factor
}

/** Parses a parameter whose unit is milliseconds; undefined for -1. */
export const parseMs = (given: string): number | undefined => parseAmount(given, AGE_UNITS, 'ms')

/** `log_rotation_age` and `log_rotation_size`, whose defaults are those of `settings.ts`. */
export function logRotation(parameters: Readonly<Record<string, string>>): LogRotation {
  const { log_rotation_age: age = '', log_rotation_size: size = '' } = parameters
  return {
    ageMs: parseAmount(age, AGE_UNITS, 'min') ?? 60 * MINUTE_MS,
    bytes: parseAmount(size, SIZE_UNITS, 'kB') ?? 100 * 2 ** 20,
  }
}

/** `postgresql.log.2026-11-20-1400`, with the time in UTC. */
export const logFileName = (timeMs: number, suffix: string): string =>
  `postgresql.log.${new Date(timeMs).toISOString().slice(0, 16).replace('T', '-').replace(':', '')}${suffix}`

/** The files of one log format. Text that cannot be written is lost, as when PostgreSQL writes its log itself. */
export class LogFiles {
  rotation: LogRotation
  readonly #folder: string
  readonly #suffix: string
  readonly #account: Account | undefined
  #file: FileHandle | undefined
  #bytes = 0
  #untilMs = 0
  #waitingBytes = 0
  #written: Promise<void> = Promise.resolve()

  /** @param suffix of the file names: '', `.csv` or `.json` */
  constructor(folder: string, suffix: string, rotation: LogRotation, account: Account | undefined) {
    this.#folder = folder
    this.#suffix = suffix
    this.rotation = rotation
    this.#account = account
  }

  /** Bytes that have not been written yet. */
  get waitingBytes(): number {
    return this.#waitingBytes
  }

  /** Resolves when the bytes have been written or lost. */
  write(bytes: Uint8Array): Promise<void> {
    this.#waitingBytes += bytes.length
    this.#written = this.#written
      .then(() => this.#append(bytes))
      .catch(() => {})
      .then(() => {
        this.#waitingBytes -= bytes.length
      })
    return this.#written
  }

  async #append(bytes: Uint8Array): Promise<void> {
    const nowMs = Date.now()
    const { ageMs, bytes: bytesMax } = this.rotation
    const isOld = nowMs >= this.#untilMs
    if (this.#file === undefined || isOld || (bytesMax > 0 && this.#bytes >= bytesMax)) {
      // After a rotation by age, the name contains the start of the interval, for example the full hour.
      const timeMs = this.#file !== undefined && isOld ? Math.floor(nowMs / ageMs) * ageMs : nowMs
      await this.#file?.close()
      this.#file = undefined
      this.#file = await openOwnedLog(join(this.#folder, logFileName(timeMs, this.#suffix)), this.#account)
      this.#bytes = (await this.#file.stat()).size
      this.#untilMs = ageMs > 0 ? (Math.floor(nowMs / ageMs) + 1) * ageMs : Number.POSITIVE_INFINITY
    }
    this.#bytes += bytes.length
    await this.#file.appendFile(bytes)
  }

  async close(): Promise<void> {
    await this.#written
    await this.#file?.close()
    this.#file = undefined
  }
}
