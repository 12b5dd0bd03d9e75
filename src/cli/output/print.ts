import { appendFileSync } from 'node:fs'
import { withTime } from '../../system/log-line.ts'

let format = (line: string): string => line
let copyPath: string | undefined

/** Starts all further lines with the time, for a process whose output is a log file. */
export function printWithTimes(): void {
  format = withTime
}

/** Appends a copy of all further lines to a file, with their times. */
export function copyPrintedTo(path: string): void {
  copyPath = path
}

function write(stream: NodeJS.WriteStream, line: string): void {
  stream.write(`${format(line)}\n`)
  try {
    if (copyPath !== undefined) appendFileSync(copyPath, `${withTime(line)}\n`, { mode: 0o600 })
  } catch {
    // The disk is full, or the home does not exist yet. The stream has the line.
  }
}

/** Prints a line on stdout. */
export function print(line: string): void {
  write(process.stdout, line)
}

/** Resolves when stdout has taken everything. Node keeps in memory what a full pipe does not take, and drops it at an exit. */
export async function untilPrinted(): Promise<void> {
  if (process.stdout.writableLength > 0) await new Promise((resolve) => process.stdout.write('', resolve))
}

/** Prints a line on stderr: an error, or a message of a command whose stdout has only a token that scripts take. */
export const tell = (line: string): void => write(process.stderr, line)
