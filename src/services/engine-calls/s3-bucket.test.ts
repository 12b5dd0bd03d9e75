import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import { S3_CREDENTIALS, S3Server } from '../../../test/support/fakes/s3-server.ts'
import { parseS3Location } from '../../backup/s3/s3-location.ts'
import { MissingObject } from './bucket.ts'
import { S3Bucket } from './s3-bucket.ts'

const MIB = 1 << 20

describe('a bucket in S3', () => {
  let server: S3Server
  let bucket: S3Bucket
  before(async () => {
    server = await S3Server.start()
    bucket = new S3Bucket(parseS3Location(server.location, {}), S3_CREDENTIALS)
  })
  after(() => server?.[Symbol.asyncDispose]())

  const write = (key: string, content: Buffer) =>
    bucket.write(key, { bytes: content.length, read: async (at, length) => content.subarray(at, at + length) })

  // The lengths are around those of parts.
  for (const bytes of [0, 1, 8 * MIB, 8 * MIB + 1, 20 * MIB])
    it(`returns an object of ${bytes} bytes as it was written`, async () => {
      const key = `some/prefix/${bytes}`
      const content = randomBytes(bytes)
      await write(key, content)
      assert.ok(server.objects.get(key)?.equals(content))
      assert.ok(Buffer.concat(await Array.fromAsync(bucket.read(key))).equals(content))
      assert.equal(server.uploads.size, 0)
    })

  for (const service of ['Backblaze B2', 'a bucket with Object Lock'] as const)
    it(`writes small and large objects to ${service}`, async (context) => {
      server.service = service
      context.after(() => {
        server.service = 'Amazon S3'
      })
      for (const content of [Buffer.alloc(1, service), Buffer.alloc(8 * MIB + 1, service)]) {
        await write('some/prefix/again', content)
        assert.ok(Buffer.concat(await Array.fromAsync(bucket.read('some/prefix/again'))).equals(content))
      }
      assert.deepEqual(await Array.fromAsync(bucket.list('some/prefix/a')), ['some/prefix/again'])
    })

  it('does not take the 404 of a proxy for a missing object', async () => {
    await write('some/prefix/there', Buffer.from('content'))
    let faults = 1
    server.fault = () => (faults-- > 0 ? 'text 404' : undefined)
    assert.equal(`${await Array.fromAsync(bucket.read('some/prefix/there'))}`, 'content')
    await assert.rejects(Array.fromAsync(bucket.read('some/prefix/missing')), MissingObject)
  })

  it('refuses keys that may lead out of its prefix', () =>
    assert.rejects(write('some/prefix/../other', Buffer.alloc(1)), /cannot be a key/))

  it('leaves no incomplete upload when the data cannot be read', async () => {
    const read = async (at: number): Promise<Uint8Array> => {
      if (at > 0) throw new Error('the disk is broken')
      return Buffer.alloc(8 * MIB)
    }
    await assert.rejects(bucket.write('some/prefix/broken', { bytes: 20 * MIB, read }), /the disk is broken/)
    assert.deepEqual([server.uploads.size, server.objects.has('some/prefix/broken')], [0, false])
  })
})
