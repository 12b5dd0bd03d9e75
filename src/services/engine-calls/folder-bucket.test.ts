import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { MissingObject } from './bucket.ts'
import { FolderBucket } from './folder-bucket.ts'

describe('a bucket in a folder', () => {
  it('tells a missing object from one that cannot be opened', async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'borealis-bucket-'))
    // Not even root can open a socket.
    await using server = createServer().listen(join(folder.path, 'socket'))
    await once(server, 'listening')
    const bucket = new FolderBucket('files', folder.path)
    await assert.rejects(Array.fromAsync(bucket.read('missing')), MissingObject)
    await assert.rejects(Array.fromAsync(bucket.read('socket')), /cannot be read: ENXIO/)
  })
})
