import { withTime } from '../../system/log-line.ts'

let format = (line: string): string => line

/** Starts all further lines with the time, for a process whose output is a log file. */
export function printWithTimes(): void {
  format = withTime
}

/** Prints a line on stdout. */
export function print(line: string): void {
  process.stdout.write(`${format(line)}\n`)
}

/** Resolves when stdout has taken everything. Node keeps in memory what a full pipe does not take, and drops it at an exit. */
export async function untilPrinted(): Promise<void> {
  if (process.stdout.writableLength > 0) await new Promise((resolve) => process.stdout.write('', resolve))
}

/** Prints a line on stderr: an error, or a message of a command whose stdout has only a token that scripts take. */
export const tell = (line: string): void => void process.stderr.write(`${format(line)}\n`)
