/**
 * Gives clients that were greeted for a paused server the session ids that they were told, by which they cancel their statements.
 * A server numbers its connections one after the other, so connections are opened and closed until it reaches each id.
 */

import type { Socket } from 'node:net'
import type { ServerGreeting } from '../engine/interface/pause-support.ts'
import { dial, whenConnected } from '../ipc/dial.ts'
import type { AcceptedClient } from './accepted-client.ts'
import type { SocketAddress } from './socket-address.ts'

/** A server greets within milliseconds. */
const GREETING_MS_MAX = 5000

export interface GreetedServer {
  readonly socket: Socket
  readonly greeting: Buffer
  readonly session: number
}

/** @returns undefined if the server does not accept the connection */
export async function connectAndGreet(
  protocol: ServerGreeting,
  source: string,
  target: SocketAddress,
): Promise<GreetedServer | undefined> {
  const socket = await whenConnected(dial(target, source))
  if (socket === undefined) return undefined
  const late = setTimeout(() => socket.destroy(), GREETING_MS_MAX)
  try {
    const greeting = await protocol.read(socket)
    const session = protocol.sessionOf(greeting)
    if (session !== undefined) return { socket, greeting, session }
  } catch {
    // The same as a refusal.
  } finally {
    clearTimeout(late)
  }
  socket.destroy()
  return undefined
}

/**
 * No other client may connect to the target meanwhile. If the supervisor takes an id first, that client gets a later one. The id that
 * it was told is then that of no user's session.
 * @param onServer called once for each client; with undefined if the server does not accept it, or it has gone
 */
export async function openPromisedSessions(
  protocol: ServerGreeting,
  target: SocketAddress,
  clients: readonly AcceptedClient[],
  onServer: (client: AcceptedClient, server: GreetedServer | undefined) => void,
): Promise<void> {
  const missed: AcceptedClient[] = []
  let last = 0
  for (const client of clients.toSorted((a, b) => (a.session ?? 0) - (b.session ?? 0))) {
    const { session = 0, address, socket } = client
    let server: GreetedServer | undefined
    while (last < session && !socket.destroyed) {
      server = await connectAndGreet(protocol, address, target)
      if (server === undefined) break
      last = server.session
      if (last === session) break
      server.socket.destroy()
      server = undefined
    }
    if (server === undefined && last >= session) missed.push(client)
    else onServer(client, server)
  }
  for (const client of missed) onServer(client, await connectAndGreet(protocol, client.address, target))
}
