/**
 * Reads records of activity streams as AWS's example does, with the message format of the AWS Encryption SDK (version 1, one frame,
 * AES-256-GCM with HKDF). AWS's own library is not a dependency.
 */
import assert from 'node:assert/strict'
import { createDecipheriv, hkdfSync } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { ActivityEvent } from '../../../src/engine/interface/activity-log.ts'

const TAG_BYTES = 16

function open(key: Uint8Array, nonce: Uint8Array, sealed: Uint8Array, authenticated: Uint8Array): Buffer {
  const decipher = createDecipheriv('aes-256-gcm', key, nonce).setAAD(authenticated)
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
  return Buffer.concat([decipher.update(sealed.subarray(0, -TAG_BYTES)), decipher.final()])
}

export function decryptMessage(rawKey: Uint8Array, message: Buffer): Buffer {
  let at = 0
  const take = (length: number): Buffer => {
    at += length
    return message.subarray(at - length, at)
  }
  const sized = (): Buffer => take(take(2).readUInt16BE())
  assert.deepEqual([...take(4)], [1, 0x80, 0x01, 0x78], 'version, type and suite')
  const id = take(16)
  assert.equal(take(2).readUInt16BE(), 0, 'no encryption context')
  assert.equal(take(2).readUInt16BE(), 1, 'one data key')
  assert.equal(sized().toString(), 'BC')
  const info = sized()
  assert.equal(info.subarray(0, 7).toString(), 'DataKey')
  const messageKey = open(rawKey, info.subarray(-12), sized(), Buffer.alloc(0))
  assert.deepEqual([...take(6)], [2, 0, 0, 0, 0, 12], 'frames')
  take(4)
  const header = message.subarray(0, at)
  const key = Buffer.from(hkdfSync('sha256', messageKey, '', Buffer.concat([Buffer.from([1, 0x78]), id]), 32))
  open(key, take(12), take(TAG_BYTES), header)
  assert.equal(take(4).readUInt32BE(), 0xffffffff, 'the last frame')
  const number = take(4)
  const nonce = take(12)
  const length = Buffer.concat([Buffer.alloc(4), take(4)])
  const frame = Buffer.concat([id, Buffer.from('AWSKMSEncryptionClient Final Frame'), number, length])
  return open(key, nonce, take(length.readUInt32BE(4) + TAG_BYTES), frame)
}

export interface ActivityContent {
  readonly type: string
  readonly clusterId: string
  readonly instanceId: string
  readonly databaseActivityEventList: readonly (ActivityEvent | { readonly type: 'heartbeat' })[]
}

/** @param decryptKey decrypts a data key with KMS */
export async function readRecord(
  record: string,
  decryptKey: (encrypted: Buffer) => Uint8Array | Promise<Uint8Array>,
): Promise<ActivityContent> {
  const { type, key, databaseActivityEvents: events } = JSON.parse(record) as Record<string, string>
  assert.equal(type, 'DatabaseActivityMonitoringRecords')
  const message = Buffer.from(events ?? '', 'base64')
  const compressed = decryptMessage(await decryptKey(Buffer.from(key ?? '', 'base64')), message)
  return JSON.parse(gunzipSync(compressed).toString()) as ActivityContent
}

export const eventsOf = (contents: readonly ActivityContent[]): ActivityEvent[] =>
  contents.flatMap((each) => each.databaseActivityEventList).filter((each) => each.type === 'record')

/** The lines of all files in a folder of `FolderTarget`. */
export const storedRecords = (folder: string): string[] =>
  readdirSync(folder)
    .sort()
    .flatMap((name) => readFileSync(join(folder, name), 'utf8').trim().split('\n'))
