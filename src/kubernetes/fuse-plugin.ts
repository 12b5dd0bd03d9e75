/**
 * A device plugin that offers `/dev/fuse`, so that pods mount volumes without being privileged. It implements the few messages
 * of the kubelet's gRPC API `v1beta1` that a plugin with identical devices needs.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { connect, createServer, type Http2Server, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '../system/user-error.ts'
import { HOSTS_MAX } from './release.ts'

const DEVICE = '/dev/fuse'
/** All pods of a release may be on one node, together with their predecessors. */
const DEVICES = 2 * HOSTS_MAX
const CHECK_MS = 1000
const REGISTER_MS_MAX = 10_000
const GRPC = { 'content-type': 'application/grpc' }
const LENGTH_DELIMITED = 2

const varint = (value: number): number[] => (value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)])

/** Encodes a protobuf field with a string, or with a message of other fields. */
function field(number: number, ...parts: readonly (string | Buffer)[]): Buffer {
  const content = Buffer.concat(parts.map((each) => Buffer.from(each)))
  return Buffer.concat([Buffer.from([(number << 3) | LENGTH_DELIMITED, ...varint(content.length)]), content])
}

/** A gRPC message follows a flag for compression and its length. */
function message(...fields: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(5), ...fields])
  bytes.writeUInt32BE(bytes.length - 5, 1)
  return bytes
}

const deviceList = (): Buffer =>
  message(...Array.from({ length: DEVICES }, (_, i) => field(1, field(1, `fuse-${i}`), field(2, 'Healthy'))))

/** The kubelet asks for one container at a time. */
const allocation = (): Buffer => message(field(1, field(3, field(1, DEVICE), field(2, DEVICE), field(3, 'rw'))))

function serve(stream: ServerHttp2Stream, { ':path': path }: IncomingHttpHeaders): void {
  stream.on('error', () => stream.destroy()).resume()
  stream.respond({ ':status': 200, ...GRPC }, { waitForTrailers: true })
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 }))
  if (path === '/v1beta1.DevicePlugin/ListAndWatch') stream.write(deviceList())
  // The defaults of all other responses fit.
  else stream.end(path === '/v1beta1.DevicePlugin/Allocate' ? allocation() : message())
}

/** @throws Error */
async function register(directory: string, socket: string, resource: string): Promise<void> {
  const session = connect('http://localhost', {
    createConnection: () => createConnection(join(directory, 'kubelet.sock')),
  })
  session.on('error', () => session.destroy())
  try {
    const headers = { ':method': 'POST', ':path': '/v1beta1.Registration/Register', te: 'trailers', ...GRPC }
    const stream = session.request(headers, { signal: AbortSignal.timeout(REGISTER_MS_MAX) })
    // A refusal has its status among the headers.
    const result: IncomingHttpHeaders = {}
    for (const event of ['response', 'trailers']) stream.once(event, (received) => Object.assign(result, received))
    stream.resume().end(message(field(1, 'v1beta1'), field(2, socket), field(3, resource)))
    await once(stream, 'close')
    if (result['grpc-status'] !== '0') throw new Error(`${result['grpc-message'] ?? 'the kubelet has not responded'}`)
  } finally {
    session.destroy()
  }
}

/** Runs until the process ends. @param directory the kubelet's `device-plugins` */
export async function offerFuse(directory: string, resource: string, say: (line: string) => void): Promise<never> {
  const socket = `borealis-${createHash('sha256').update(resource).digest('hex').slice(0, 16)}.sock`
  const path = join(directory, socket)
  let [server, isRegistered]: [Http2Server | undefined, boolean] = [undefined, false]
  for (let said = ''; ; await pause(CHECK_MS)) {
    // A kubelet that starts deletes all sockets, and expects plugins to register again.
    if (isRegistered && existsSync(path)) continue
    server?.close()
    rmSync(path, { force: true })
    server = createServer().on('stream', serve)
    await once(server.listen(path), 'listening')
    const problem = await register(directory, socket, resource).then(() => undefined, messageOf)
    isRegistered = problem === undefined
    const line = isRegistered ? `${DEVICE} is offered as ${resource}` : `${resource} cannot be registered: ${problem}`
    if (line !== said) say(line)
    said = line
  }
}
