/** Unix sockets between processes of the region that have an event loop. Both ends authenticate each other. */
import { rmSync, statSync } from 'node:fs'
import { type Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { SystemError } from '../system/system-error.ts'
import { checkPeer, connectTo, listenAt } from './socket.ts'

/** @returns a connected socket @throws SystemError as `connectTo` */
export const connectLocally = (path: string): Socket => new Socket({ fd: connectTo(path) })

/** Node has no public property for the descriptor of a socket. */
export const descriptorOf = (socket: Duplex): number =>
  (socket as { _handle?: { fd: number } | null })._handle?.fd ?? -1

/** Authenticates a client. One of another user is disconnected before anything is read from it. */
export function isOurs(client: Socket): boolean {
  try {
    checkPeer(descriptorOf(client))
    return true
  } catch (error) {
    if (!(error instanceof SystemError)) throw error
    client.destroy()
    return false
  }
}

/** @throws SystemError `Unreachable` when another process listens there */
export async function listenLocally(server: Server, path: string): Promise<void> {
  const fd = listenAt(path)
  const { ino } = statSync(path)
  server.once('close', () => {
    // Another process may already listen there.
    if (statSync(path, { throwIfNoEntry: false })?.ino === ino) rmSync(path, { force: true })
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ fd }, resolve)
  })
}

/** The time for the rest of a line that has begun, normally milliseconds. */
const LINE_MS_MAX = 30_000

/** Calls `onLine` for each received line. Disconnects a client that sends a longer line, or does not finish one. */
export function onLines(client: Duplex, charsMax: number, onLine: (line: string) => void): void {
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
