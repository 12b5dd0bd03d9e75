/** The file of a writer's disk cache. It is slow, fails, loses and corrupts writes, and changes its size. */
import { BLOCK_KEY_BYTES, BlockCipher } from '../src/system/crypto/block-cipher.ts'
import { BATCH_BLOCKS, type CacheFile } from '../src/volume/writing/disk-cache.ts'
import type { Random } from './random.ts'

const BATCHES_MAX = 4
const DELAY_US_MAX = 20_000
const FAULT_CHANCE = 0.05

export function faultyCacheFile(
  blockBytes: number,
  random: Random,
  after: (us: number, action: () => void) => void,
): CacheFile {
  const batchBytes = BATCH_BLOCKS * blockBytes
  const content = new Uint8Array(BATCHES_MAX * batchBytes)
  const later = (action: () => void) => after(1 + random.below(DELAY_US_MAX), action)
  const fails = () => random.chance(FAULT_CHANCE)
  let bytesMax = content.length
  return {
    cipher: new BlockCipher(Uint8Array.from({ length: BLOCK_KEY_BYTES }, (_, i) => i)),
    get bytesMax() {
      return bytesMax
    },
    read(offset, into, done) {
      into.set(content.subarray(offset, offset + into.length))
      if (fails()) into[random.below(into.length)]! ^= 1
      if (random.chance(0.5)) done(true)
      else later(() => done(!fails()))
    },
    write: (offset, bytes) =>
      new Promise((resolve) =>
        later(() => {
          if (!fails()) content.set(bytes, offset)
          if (fails()) bytesMax = batchBytes + random.below(content.length - batchBytes)
          content.fill(0, bytesMax)
          resolve(!fails())
        }),
      ),
  }
}
