/** Splits a stream into lines of a limited length. */
import type { Readable } from 'node:stream'

/** The time for the rest of a line that has begun, normally milliseconds. */
const LINE_MS_MAX = 30_000

/** Calls `onLine` for each received line. Disconnects a client that sends a longer line, or does not finish one. */
export function onLines(client: Readable, charsMax: number, onLine: (line: string) => void): void {
  let rest = ''
  let late: NodeJS.Timeout | undefined
  client.setEncoding('utf8')
  client.on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) if (line.length <= charsMax) onLine(line)
    if (lines.length > 0 || rest === '') {
      clearTimeout(late)
      late = undefined
    }
    if (rest.length > charsMax || lines.some(({ length }) => length > charsMax)) client.destroy()
    else if (rest !== '') late ??= setTimeout(() => client.destroy(), LINE_MS_MAX).unref()
  })
  client.once('close', () => clearTimeout(late))
}
