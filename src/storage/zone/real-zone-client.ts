/** Sends a command to the control socket of a zone. */
import { createInterface } from 'node:readline'
import { connectLocally } from '../../ipc/local-stream.ts'
import type { ZoneCommand, ZoneReport } from './real-zone-control.ts'

/** Normally it answers within milliseconds. */
const ANSWER_MS_MAX = 5000

/**
 * @param command undefined only requests a report
 * @returns a report after the command was executed
 * @throws Error when no zone listens there, or it does not answer
 */
export async function askZone(path: string, command?: ZoneCommand): Promise<ZoneReport> {
  const socket = connectLocally(path)
  const failed = new Promise<never>((_, reject) => socket.once('error', reject))
  failed.catch(() => {})
  socket.setTimeout(ANSWER_MS_MAX, () => socket.destroy(new Error(`${path} does not respond`)))
  try {
    const lines = createInterface({ input: socket })
    lines.on('error', () => {})
    const reports = lines[Symbol.asyncIterator]()
    const next = async (): Promise<ZoneReport> => {
      const { value, done } = await Promise.race([reports.next(), failed])
      if (done === true) throw new Error(`${path} was closed`)
      return JSON.parse(value) as ZoneReport
    }
    const greeting = await next()
    if (command === undefined) return greeting
    socket.write(`${JSON.stringify(command)}\n`)
    return command.do === 'crash' || command.do === 'stop' ? greeting : await next()
  } finally {
    // Sends the command before closing.
    socket.destroySoon()
  }
}
