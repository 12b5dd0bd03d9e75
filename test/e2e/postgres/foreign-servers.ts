/** Servers on loopback that speak just enough of TDS and of MySQL's protocol for the tests of foreign data wrappers. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'

export interface ForeignServer extends Disposable {
  readonly port: number
}

/** @param lengthOf the length of the packet that begins with these 4 bytes @param open returns the handler of packets */
async function serve(
  lengthOf: (header: Buffer) => number,
  open: (socket: Socket) => (packet: Buffer) => void,
): Promise<ForeignServer> {
  const server = createServer((socket) => {
    const handle = open(socket.unref())
    let received = Buffer.alloc(0)
    socket.on('error', () => {})
    socket.on('data', (data: Buffer) => {
      received = Buffer.concat([received, data])
      while (received.length >= 4 && received.length >= lengthOf(received)) {
        handle(received.subarray(0, lengthOf(received)))
        received = received.subarray(lengthOf(received))
      }
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: () => void server.close() }
}

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

const TDS_LOGIN = 0x10
const TDS_PRELOGIN = 0x12

/** Answers each query of the table `cities` with one row whose column `name` has this value. The tokens are those of [MS-TDS] 7.4. */
export function tdsServer(name: string): Promise<ForeignServer> {
  const versionWithoutEncryption = hex('00 000b 0006 01 0011 0001 ff 100000000000 02')
  const loginAck = hex('ad 0a00 01 74000004 00 10000000')
  const done = hex('fd 0000 0000 0000000000000000')
  const rows = Buffer.concat([
    ...[hex('81 0100 00000000 0100 e7 6400 0904d00034 04'), utf16('name')],
    ...[Buffer.from([0xd1, utf16(name).length, 0]), utf16(name)],
    hex('fd 1000 c100 0100000000000000'),
  ])
  const answer = (packet: Buffer): Buffer => {
    if (packet[0] === TDS_PRELOGIN) return versionWithoutEncryption
    if (packet[0] === TDS_LOGIN) return Buffer.concat([loginAck, done])
    return packet.includes(utf16('cities')) ? rows : done
  }
  return serve(
    (header) => header.readUInt16BE(2),
    (socket) => (packet) => {
      const message = Buffer.concat([hex('04 01 0000 0000 01 00'), answer(packet)])
      message.writeUInt16BE(message.length, 2)
      socket.write(message)
    },
  )
}

/** Accepts each login, and answers the first statement by asking for a file of the client. @param onPacket gets all that follows */
export function fileRequestingMysqlServer(path: string, onPacket: (packet: Buffer) => void): Promise<ForeignServer> {
  const greeting = Buffer.concat([
    Buffer.from('\n8.0.0\0'),
    hex('01000000 3132333435363738 00 8f82 2d 0200 0800 15 00000000000000000000 313233343536373839303132 00'),
    Buffer.from('mysql_native_password\0'),
  ])
  return serve(
    (header) => 4 + header.readUIntLE(0, 3),
    (socket) => {
      const send = (number: number, payload: Buffer) =>
        socket.write(Buffer.concat([Buffer.from([payload.length, 0, 0, number]), payload]))
      let count = 0
      send(0, greeting)
      return (packet) => {
        if (++count === 1) return void send(2, hex('00 00 00 0200 0000'))
        if (count === 2) return void send(1, Buffer.concat([hex('fb'), Buffer.from(path)]))
        onPacket(packet.subarray(4))
        socket.end()
      }
    },
  )
}
