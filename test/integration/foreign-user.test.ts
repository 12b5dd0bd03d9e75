import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { after, describe, it } from 'node:test'
import { serveControl } from '../../src/ipc/control-socket.ts'
import { connectLocally, isOurs, listenLocally } from '../../src/ipc/local-stream.ts'
import { connectTo, socketOf } from '../../src/ipc/socket.ts'
import { preamble } from '../../src/protocol/framing.ts'
import { nodeId } from '../../src/protocol/lsn.ts'
import { startNodeThread } from '../../src/storage/zone/worker-thread.ts'
import { SocketTransport } from '../../src/volume/nodes/real-socket-transport.ts'
import { endWithUs } from '../support/harness/child-processes.ts'
import { asForeigner, foreignUser } from '../support/security/foreign-user.ts'
import { ECHO_MODULE } from '../support/storage/echo-thread.ts'

const user = foreignUser()
const root = mkdtempSync(join(tmpdir(), 'borealis-peer-'))
after(() => rmSync(root, { recursive: true }))

/** Runs a program as another user. @returns what the program received */
const asStranger = (script: string, ...args: readonly string[]) => {
  const [program, ...rest] = asForeigner(user ?? 0, [process.execPath, '-e', script, ...args])
  return endWithUs(spawn(program, rest, { stdio: ['ignore', 'pipe', 'inherit'], cwd: '/' }))
}

/** Sends the messages of a client to a storage node, and prints what it receives until the connection is closed. */
const CLIENT = `
  const socket = require('node:net').connect(process.argv[1])
  socket.on('error', (error) => { if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') throw error })
  socket.write(Buffer.from('${Buffer.from(preamble()).toString('hex')}', 'hex'))
  socket.pipe(process.stdout)
`

/** Listens at the address of a storage node, and prints what it receives from one connection. */
const IMPOSTOR = `
  const server = require('node:net').createServer((socket) => {
    socket.on('error', () => {})
    socket.on('data', (bytes) => process.stdout.write(bytes.toString('hex')))
    socket.on('close', () => server.close())
  })
  server.listen(process.argv[1], () => {
    require('node:fs').chmodSync(process.argv[1], 0o777)
    process.stdout.write('listens ')
  })
`

describe('a process of another user', { skip: user === undefined && 'we are not root' }, () => {
  /** Opens the folder to all users, as if its mode did not protect the content. */
  const openFolder = (name: string): string => {
    const folder = join(root, name)
    mkdirSync(folder)
    chmodSync(root, 0o755)
    chmodSync(folder, 0o777)
    return folder
  }

  it('can connect to a storage node, but receives nothing', async () => {
    const sockets = join(root, 'nodes')
    const place = { node: nodeId('n1'), folder: join(root, 'n1'), port: 0 }
    const thread = await startNodeThread({ zone: 'z', nodes: [place], host: '127.0.0.1', sockets, module: ECHO_MODULE })
    const path = socketOf(sockets, thread.nodes[0]?.address ?? '')
    for (const [open, mode] of [
      [root, 0o755],
      [sockets, 0o755],
      [path, 0o777],
    ] as const)
      chmodSync(open, mode)
    assert.equal(await text(asStranger(CLIENT, path).stdout as Readable), '')
    const socket = connectLocally(path)
    const [greeting] = await once(socket, 'data')
    assert.deepEqual(new Uint8Array(greeting), preamble())
    socket.destroy()
    await thread.stop()
  })

  it('cannot use a control socket', async () => {
    const path = join(openFolder('control'), 'socket')
    const heard: unknown[] = []
    const server = await serveControl(
      path,
      (message) => heard.push(message),
      () => ({ secret: 1 }),
    )
    chmodSync(path, 0o777)
    const script = CLIENT.replace(/socket\.write.*/, `socket.write('{"do":"stop"}\\\\n')`)
    assert.equal(await text(asStranger(script, path).stdout as Readable), '')
    assert.deepEqual(heard, [])
    await server.close()
  })

  it('receives nothing when it listens at the address of a storage node', async () => {
    const sockets = openFolder('impostor')
    const address = '127.0.0.1:12345'
    const impostor = asStranger(IMPOSTOR, socketOf(sockets, address))
    const output = impostor.stdout as Readable
    await once(output, 'data')
    assert.throws(() => connectTo(socketOf(sockets, address)), { code: 'Forbidden' })
    const log: string[] = []
    const transport = new SocketTransport({ sockets, log: (line) => log.push(line) })
    assert.equal(transport.send(address, [new Uint8Array(100)]), false)
    assert.equal(await text(output), '')
    transport.close()
  })

  it('is not accepted as root, while root is accepted by the regions of all users', async () => {
    const folder = openFolder('ours')
    const path = join(folder, 'socket')
    // A region of an ordinary user that is accessed by root.
    chownSync(folder, user ?? 0, user ?? 0)
    const server = asStranger(IMPOSTOR, path)
    await once(server.stdout as Readable, 'data')
    connectLocally(path).destroy()
    await once(server, 'exit')
  })
})

describe('a process of the same user', () => {
  it('is accepted', async () => {
    const path = join(root, 'own')
    const server = createServer((client) => client.end(isOurs(client) ? 'yes' : 'no'))
    await listenLocally(server, path)
    assert.equal(await text(connectLocally(path)), 'yes')
    server.close()
    await once(server, 'close')
  })
})
