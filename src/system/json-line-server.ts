/** A server for lines of JSON on a Unix socket. It accepts only processes of the same user. */
import { createServer, type Server, type Socket } from 'node:net'
import { isOurs, listenLocally, onLines } from './local-stream.ts'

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
