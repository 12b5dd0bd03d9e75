/** Prints a line on stdout. */
export function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

/** Resolves when stdout has taken everything. Node keeps in memory what a full pipe does not take, and drops it at an exit. */
export async function untilPrinted(): Promise<void> {
  if (process.stdout.writableLength > 0) await new Promise((resolve) => process.stdout.write('', resolve))
}

/** Prints a line on stderr, for commands whose stdout has only a token that scripts take. */
export const tell = (line: string): void => void process.stderr.write(`${line}\n`)
