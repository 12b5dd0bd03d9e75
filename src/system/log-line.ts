/** Writes lines to the log of a process. On a full disk lines are lost, but the process continues. */
import { writeSync } from 'node:fs'
import { messageOf } from './user-error.ts'

const STDERR = 2
const DISK_FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT'])
const SQLITE_FULL = 13

/** Whether an error of the system or of SQLite means that the disk is full. */
export const isDiskFull = (error: unknown): boolean =>
  error instanceof Error &&
  (('code' in error && DISK_FULL.has(error.code)) || ('errcode' in error && error.errcode === SQLITE_FULL))

const FOREIGN_CHARS_MAX = 1000

/** Makes text from a process with fewer rights safe as a part of one log line. */
export const loggable = (text: string): string =>
  text.slice(0, FOREIGN_CHARS_MAX).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, '?')

/** Puts the time, in UTC, before each line of a text. */
export function withTime(text: string): string {
  const time = new Date().toISOString()
  return `${time} ${text.replaceAll('\n', `\n${time} `)}`
}

export const withoutTime = (line: string): string => line.replace(/^\d{4}-\d\d-\d\dT[\d:.]+Z /, '')

/** Writes synchronously, so that the last line is written before the process ends. */
export function logWithTime(line: string): void {
  try {
    writeSync(STDERR, `${withTime(line)}\n`)
  } catch (error) {
    if (!isDiskFull(error)) throw error
  }
}

/** Logs the message of an error, and its stack if `BOREALIS_DEBUG` is 1. */
export function logError(what: string, error: unknown): void {
  const detail = process.env.BOREALIS_DEBUG === '1' && error instanceof Error ? `\n${error.stack}` : ''
  logWithTime(`${what}: ${messageOf(error)}${detail}`)
}

/** Tests for the errors of `process.stdout` and `process.stderr` that only lose output. */
const harmless: ((error: NodeJS.ErrnoException) => boolean)[] = []

function ignoreOutputErrors(isHarmless: (typeof harmless)[number]): void {
  if (harmless.push(isHarmless) > 1) return
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', (error) => {
      if (!harmless.some((test) => test(error))) throw error
    })
}

/** Ignores errors of a full disk on `process.stdout` and `process.stderr`, which may be files. */
export const ignoreFullDisk = (): void => ignoreOutputErrors(isDiskFull)

/** Lets the process complete its work when the reader of its output has ended, as `head` does. */
export const ignoreClosedPipe = (): void => ignoreOutputErrors(({ code }) => code === 'EPIPE')
