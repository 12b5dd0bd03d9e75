import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { Echo } from '../../../test/support/storage/echo-node.ts'
import { ECHO_MODULE } from '../../../test/support/storage/echo-thread.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { socketOf } from '../../ipc/socket.ts'
import { BufferBudget } from '../../protocol/buffer-budget.ts'
import { FrameDecoder, preamble } from '../../protocol/framing.ts'
import { nodeId } from '../../protocol/lsn.ts'
import { type NodeThread, startNodeThread } from './worker-thread.ts'

const MIB = 1 << 20
const ANNOUNCED = 60 * MIB

/** The length of a message, and its first bytes. */
function begun(bytes: number): Buffer {
  const message = Buffer.alloc(4 + bytes, Echo.ECHO)
  message.writeUInt32LE(ANNOUNCED)
  return message
}

describe('unused connections', () => {
  const root = mkdtempSync(join(tmpdir(), 'borealis-limits-'))
  let thread: NodeThread
  const connected = (): Socket => {
    const socket = connectLocally(socketOf(root, thread.nodes[0]?.address ?? ''))
    socket.on('error', () => {})
    return socket.resume()
  }

  before(async () => {
    thread = await startNodeThread({
      zone: 'z',
      nodes: [{ node: nodeId('n1'), folder: join(root, 'n1'), port: 0 }],
      host: '127.0.0.1',
      sockets: root,
      idleLimits: { helloMsMax: 500, messageMsMax: 2000, unreadMsMax: 2000, idleMsMax: 4500 },
      module: ECHO_MODULE,
    })
  })
  after(async () => {
    await thread.stop()
    rmSync(root, { recursive: true })
  })

  it('are closed in this order: those without any message, with an incomplete message, idle ones; but none in use', async () => {
    const [silent, unfinished, idle, used] = [connected(), connected(), connected(), connected()]
    const ended: string[] = []
    const closed = Object.entries({ silent, unfinished, idle }).map(async ([name, socket]) => {
      await new Promise((resolve) => socket.once('close', resolve))
      ended.push(name)
    })
    for (const socket of [unfinished, idle, used]) socket.write(preamble())
    unfinished.write(begun(1000))
    const using = setInterval(() => used.write(Buffer.from([1, 0, 0, 0, Echo.ECHO])), 100)
    await Promise.all(closed)
    clearInterval(using)
    assert.deepEqual(ended, ['silent', 'unfinished', 'idle'])
    assert.equal(used.closed, false)
    used.destroy()
  })
})

describe('a budget for buffers', () => {
  it('is used by decoders and released again', () => {
    const budget = new BufferBudget(3 * MIB)
    const decoders = [new FrameDecoder(undefined, budget), new FrameDecoder(undefined, budget)]
    const push = (decoder: FrameDecoder | undefined, bytes: Uint8Array): void => {
      decoder?.push(bytes)
      while (decoder?.next());
    }
    for (const decoder of decoders) push(decoder, preamble())
    push(decoders[0], begun(2 * MIB))
    assert(budget.bytes > 2 * MIB)
    assert.throws(() => push(decoders[1], begun(2 * MIB)), { code: 'Overloaded' })
    decoders[0]?.close()
    assert.equal(budget.bytes, 0)
  })
})
