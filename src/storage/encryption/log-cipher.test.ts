import assert from 'node:assert/strict'
import { createSecretKey, randomFillSync } from 'node:crypto'
import { describe, it } from 'node:test'
import { LogCipher } from './log-cipher.ts'
import { HEAD_BYTES, MESSAGES_MAX, StreamCipher } from './message-cipher.ts'

const KEY = createSecretKey(Buffer.alloc(32, 7))
const keys = (fillRandom = (bytes: Uint8Array): void => void randomFillSync(bytes)) => ({
  version: 0,
  get: (id: string) => (id === 'known' ? KEY : undefined),
  fillRandom,
})
/** The body of an APPEND: a header of 32 bytes, then records. */
const ENTRY = Uint8Array.from({ length: 100_000 }, (_, i) => i * 7)

const encrypted = (cipher: LogCipher): Buffer => Buffer.concat(cipher.encryptEntry('known', ENTRY))
const saltAndNonce = (entry: Buffer): string => entry.toString('hex', 32, 32 + 16 + 12)

describe('entries of the hot log', () => {
  it('are the same after they were encrypted and decrypted, also by another process', () => {
    const entry = encrypted(new LogCipher(keys()))
    assert.deepEqual(new LogCipher(keys()).decryptEntry('known', entry), ENTRY)
  })

  it('stay as they are without a key', () => {
    const cipher = new LogCipher(keys())
    assert.deepEqual([cipher.encryptEntry(undefined, ENTRY), cipher.decryptEntry(undefined, ENTRY)], [[ENTRY], ENTRY])
  })

  it('are refused if header or records were changed', () => {
    const cipher = new LogCipher(keys())
    for (const at of [3, 40, 50, 65, 5000]) {
      const entry = encrypted(cipher)
      entry[at] = (entry[at] ?? 0) ^ 1
      assert.throws(() => cipher.decryptEntry('known', entry), { code: 'Corrupt' }, `byte ${at}`)
    }
  })

  it('cannot be encrypted or decrypted without the key', () => {
    const cipher = new LogCipher(keys())
    assert.throws(() => cipher.encryptEntry('unknown', ENTRY), { code: 'KeyUnavailable' })
    assert.throws(() => cipher.decryptEntry('unknown', encrypted(cipher)), { code: 'KeyUnavailable' })
  })

  it('have different pairs of salt and nonce, within a process and in different ones', () => {
    const used = new Set<string>()
    for (const cipher of [new LogCipher(keys()), new LogCipher(keys())])
      for (let i = 0; i < 50; i++) used.add(saltAndNonce(encrypted(cipher)))
    assert.equal(used.size, 100)
  })

  it('have different nonces even if the random generator always returns the same', () => {
    const cipher = new LogCipher(keys((bytes) => void bytes.fill(1)))
    assert.equal(new Set(Array.from({ length: 50 }, () => saltAndNonce(encrypted(cipher)))).size, 50)
  })

  it('get a new salt before the counter in the nonce repeats', () => {
    const stream = new StreamCipher(KEY, () => {}, MESSAGES_MAX - 1)
    const message = new Uint8Array(HEAD_BYTES + ENTRY.length)
    stream.encrypt(ENTRY, ENTRY, message)
    assert.equal(stream.isUsedUp, true)
    assert.throws(() => stream.encrypt(ENTRY, ENTRY, message), { code: 'Invariant' })
  })
})
