import assert from 'node:assert/strict'
import { createSecretKey, randomBytes, randomFillSync } from 'node:crypto'
import { it } from 'node:test'
import fc from 'fast-check'
import { StreamCipher } from './message-cipher.ts'
import { cryptoDecryption, openDecryption } from './real-decryption.ts'

it("decrypts and refuses the same messages as Node's own functions, with changing keys", () => {
  const decryption = openDecryption(1000)
  assert.notEqual(decryption, cryptoDecryption, 'this build of Node exports OpenSSL')
  const stream = () => new StreamCipher(createSecretKey(randomBytes(32)), (bytes) => void randomFillSync(bytes))
  const streams = [stream(), stream()]
  const damage = fc.constantFrom('none', 'none', 'byte', 'end', 'key', 'context')
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 1000, size: 'max' }), fc.nat(), damage, (plain, n, what) => {
      const context = Uint8Array.of(1, 2, 3, 4)
      let message = Buffer.concat(streams[n % 2]!.encrypt(plain, context))
      if (what === 'byte') message[n % message.length]! ^= 1
      if (what === 'end') message = message.subarray(0, -1)
      if (what === 'context') context[0] = 9
      const { key } = streams[(n + Number(what === 'key')) % 2]!
      for (const each of [decryption, cryptoDecryption])
        assert.deepEqual(each.decrypt(key, message, context), what === 'none' ? plain : undefined)
    }),
  )
})

it('wipes the last plaintext, and still decrypts afterwards', () => {
  const decryption = openDecryption(1000)
  const stream = new StreamCipher(createSecretKey(randomBytes(32)), (bytes) => void randomFillSync(bytes))
  const [plain, context] = [Uint8Array.of(7, 8, 9), Uint8Array.of(1)]
  const message = Buffer.concat(stream.encrypt(plain, context))
  const kept = decryption.decrypt(stream.key, message, context)
  decryption.wipe()
  assert.deepEqual(kept, new Uint8Array(plain.length))
  assert.deepEqual(decryption.decrypt(stream.key, message, context), plain)
})
