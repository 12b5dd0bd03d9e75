import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { message, plainBytes } from '../../test/support/filesystem/fuse-messages.ts'
import { MemoryFiles } from '../../test/support/filesystem/memory-files.ts'
import { ROOT_INO } from '../filesystem/interface/file-operations.ts'
import { Opcode, OpenFlag } from './kernel-abi.ts'
import { Reply } from './reply.ts'
import { Request } from './request.ts'
import { AnsweredWriteLost, FuseServer } from './server.ts'

/**
 * Sends a write to files that accept it first and then run `work`.
 * @returns the number of replies when the work began, and at the end
 */
function write(flags: number, work: () => void = () => {}): [number, number] {
  let replies = 0
  let before = -1
  const files = new MemoryFiles()
  const node = files.mknod(ROOT_INO, 'file', 0o100644, { uid: 0, gid: 0 }).ino
  files.write = (_node, _offset, bytes, onAccepted?: () => void) => {
    onAccepted?.()
    before = replies
    work()
    return bytes.length
  }
  const server = new FuseServer({ files, newReply: () => new Reply(plainBytes(1 << 12)), send: () => void replies++ })
  const data = Buffer.from('data')
  const bytes = message({ opcode: Opcode.WRITE, node }, 0n, 0n, data.length, 0, 0n, flags, 0, data)
  const buffer = plainBytes(bytes.length)
  buffer.bytes.set(bytes)
  const request = new Request(buffer)
  request.receive(bytes.length)
  void server.handle(request)
  return [before, replies]
}

describe('a write that the file system accepts', () => {
  it('is answered once, before the file system has done the work', () => {
    assert.deepEqual(write(0), [1, 1])
  })

  it('is answered after the work if it must be durable', () => {
    assert.equal(write(OpenFlag.DSYNC)[0], 0)
  })

  it('ends the server if it fails after the answer', () => {
    const fail = () => {
      throw new Error('out of memory')
    }
    assert.throws(() => write(0, fail), AnsweredWriteLost)
  })
})
