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
