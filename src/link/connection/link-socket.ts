/**
 * The socket through which threads and processes on this host reach paired regions, without having the region's key. The client
 * sends a line with the name of a region, and that of a tunnel if it wants one (`tunnels.ts`). It gets a line of JSON: `{}`, or
 * `{"error"}`. Later bytes belong to that region.
 */

import { createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Home } from '../../host/home/home.ts'
import { readFirstLine } from '../../host/peers/peer-protocol.ts'
import { connectLocally, isOurs, listenLocally } from '../../ipc/local-stream.ts'
import { splice } from '../../ipc/splice.ts'
import { parseJson, record } from '../../system/text/json-fields.ts'
import { LinkError } from '../interface/link-error.ts'
import { describeError, parseError } from './call-channel.ts'

type Place = Pick<Home, 'region'>

type Connect = (region: string, tunnel: string | undefined) => Promise<Socket>

const socketPath = ({ region }: Place): string => join(region, 'link.sock')

/** Leaves room in the first line. */
const MESSAGE_CHARS_MAX = 400

async function passOn(client: Socket, connect: Connect): Promise<void> {
  client.on('error', () => client.destroy())
  try {
    const [region = '', tunnel] = (await readFirstLine(client)).split(' ')
    const remote = await connect(region, tunnel)
    if (client.destroyed) return void remote.destroy()
    client.write('{}\n')
    splice(client, remote)
  } catch (error) {
    const { code, message } = describeError(error)
    client.resume().end(`${JSON.stringify({ error: { code, message: message.slice(0, MESSAGE_CHARS_MAX) } })}\n`)
  }
}

export async function serveLinkSocket(home: Place, connect: Connect): Promise<Server> {
  const server = createServer((client) => void (isOurs(client) && passOn(client, connect)))
  await listenLocally(server, socketPath(home))
  return server
}

/** @throws LinkError */
export async function connectThroughLink(home: Place, region: string, tunnel?: string): Promise<Socket> {
  let socket: Socket
  try {
    socket = connectLocally(socketPath(home))
  } catch (cause) {
    throw new LinkError('NoAnswer', 'the links of this region are not running', { cause })
  }
  socket.on('error', () => socket.destroy()).write(tunnel === undefined ? `${region}\n` : `${region} ${tunnel}\n`)
  const { error } = record(parseJson(await readFirstLine(socket), 'the response'), 'the response')
  if (error === undefined) return socket
  socket.destroy()
  throw parseError(error)
}
