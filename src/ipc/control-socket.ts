/** Servers for lines of JSON on Unix sockets. They accept only processes of the same user. */
import { createServer, type Server, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { onLines } from './lines.ts'
import { isOurs, listenLocally } from './local-stream.ts'

export interface LineLimits {
  /** A client that sends a longer line is disconnected. */
  readonly lineCharsMax: number
  /** The number of clients above which the oldest is disconnected, so clients must reconnect. */
  readonly clientsMax?: number
}

/** A client that does not read its messages is disconnected. */
const UNREAD_BYTES_MAX = 16 << 20

export function sendLine(client: Socket, message: object): void {
  if (client.writableLength > UNREAD_BYTES_MAX) client.destroy()
  else if (client.writable) client.write(`${JSON.stringify(message)}\n`)
}

/**
 * @param accept called for each new client; returns the function that receives its lines
 * @throws SystemError `Unreachable` when another process listens there
 */
export async function serveLines(
  path: string,
  { lineCharsMax, clientsMax = Number.POSITIVE_INFINITY }: LineLimits,
  accept: (client: Socket) => (line: string) => void,
): Promise<{ readonly server: Server; readonly clients: ReadonlySet<Socket> }> {
  const clients = new Set<Socket>()
  const server = createServer((client) => {
    client.on('error', () => client.destroy())
    if (!isOurs(client)) return
    const [oldest] = clients
    if (clients.size >= clientsMax) oldest?.destroy()
    clients.add(client)
    client.once('close', () => clients.delete(client))
    onLines(client, lineCharsMax, accept(client))
  })
  await listenLocally(server, path)
  return { server, clients }
}

export interface ControlServer {
  /** Sends a message to all clients. */
  broadcast(message: object): void
  /** Closes the socket. Resolves when the clients have received all messages, or after a second. */
  close(): Promise<void>
}

const CLOSE_MS_MAX = 1000

/** More than the settings of a thousand endpoints. */
const LINE_CHARS_MAX = 4 << 20

/** The region has one connection, and each command another. Above the limit the oldest is closed; the region reconnects. */
const CLIENTS_MAX = 64

/**
 * Serves the control socket of a daemon. Each client receives a greeting and then all broadcasts. There may be several clients,
 * such as the old and the new region process.
 * @param onMessage receives each message that is valid JSON, and a function that sends to its client alone
 * @param greet returns the first message for a new client
 * @throws Error when another process listens there
 */
export async function serveControl(
  path: string,
  onMessage: (message: unknown, reply: (answer: object) => void) => void,
  greet: () => object,
): Promise<ControlServer> {
  const limits = { lineCharsMax: LINE_CHARS_MAX, clientsMax: CLIENTS_MAX }
  const { server, clients } = await serveLines(path, limits, (client) => {
    sendLine(client, greet())
    return (line) => {
      const message = parseLine(line)
      if (message !== undefined) onMessage(message, (answer) => sendLine(client, answer))
    }
  })
  return {
    broadcast: (message) => {
      for (const client of clients) sendLine(client, message)
    },
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve))
      for (const client of clients) client.end()
      await Promise.race([closed, pause(CLOSE_MS_MAX, undefined, { ref: false })])
    },
  }
}

/** @returns undefined unless the line is valid JSON */
export function parseLine(line: string): unknown {
  try {
    return JSON.parse(line)
  } catch {
    return undefined
  }
}
