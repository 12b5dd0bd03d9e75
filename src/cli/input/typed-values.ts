/** Reads values of options as people type them: with units, spaces and in any case. Every error is a `UsageError`. */
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseDurationMs } from '../../cluster/volumes/history-time.ts'
import { parseBytes } from '../../system/text/size-text.ts'
import { UsageError } from '../../system/user-error.ts'

const MIB = 1 << 20

/** Names of clusters, instances and snapshots are stored in lower case, as by AWS. */
export const parseName = (text: string): string => text.trim().toLowerCase()

/** `50`, `50%`, `1 min` and `512 MiB`, in the unit of the option. */
const READERS = {
  number: () => undefined,
  percent: (text: string) => plainNumber(text.replace(/\s*%$/, '')),
  ms: (text: string) => plainNumber(text.replace(/\s*ms$/, '')) ?? parseDurationMs(text),
  seconds: (text: string) => {
    const ms = parseDurationMs(text)
    return ms === undefined ? undefined : ms / 1000
  },
  mebibytes: (text: string) => {
    const bytes = parseBytes(text)
    return bytes === undefined ? undefined : bytes / MIB
  },
} as const

/** `Number` alone also accepts an empty text and hexadecimal numbers. */
const plainNumber = (text: string): number | undefined => (/^\d{1,15}(?:\.\d+)?$/.test(text) ? Number(text) : undefined)

export interface NumberRule {
  readonly least: number
  readonly most: number
  /** Default: a whole number without a unit. */
  readonly unit?: keyof typeof READERS
}

/** @param option its name with dashes, for the error message @throws UsageError */
export function parseNumber(option: string, text: string, { least, most, unit = 'number' }: NumberRule): number {
  const typed = text.trim().toLowerCase()
  const value = plainNumber(typed) ?? READERS[unit](typed)
  const isWhole = unit !== 'number' || Number.isInteger(value)
  if (value === undefined || !isWhole || value < least || value > most)
    throw new UsageError(`${option} ${text}: the value must be from ${least} to ${most}`)
  return value
}

/** Shells do not replace `~` behind an equals sign. @returns an absolute path */
export function parsePath(text: string): string {
  const path = text.trim()
  if (path.startsWith('file://')) return fileURLToPath(path)
  return path === '~' || path.startsWith('~/') ? join(homedir(), path.slice(1)) : resolve(path)
}

/** @returns an absolute path, or `s3://BUCKET/PREFIX` */
export const parseStore = (text: string): string =>
  /^s3:\/\//i.test(text.trim()) ? text.trim().replace(/^s3/i, 's3') : parsePath(text)
