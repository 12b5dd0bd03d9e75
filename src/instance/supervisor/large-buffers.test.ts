import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ffi } from '../../system/libc.ts'
import { usedAddresses } from './large-buffers.ts'

const PAGE_BYTES = 2 << 20
const [READ_WRITE, SHARED_ANONYMOUS] = [3, 0x21]

it('only shared memory that was used becomes large pages', { skip: process.getuid?.() !== 0 && 'needs root' }, () => {
  const mmap = { return: 'u64', arguments: ['u64', 'u64', 'i32', 'i32', 'i32', 'i64'] } as const
  const { functions } = ffi.dlopen('libc.so.6', { mmap })
  const start = Number(functions.mmap(0n, BigInt(100 * PAGE_BYTES), READ_WRITE, SHARED_ANONYMOUS, -1, 0n))
  assert.deepEqual(usedAddresses(process.pid, PAGE_BYTES), [])
  const used = [0, 1, 40, 98].map((page) => (Math.ceil(start / PAGE_BYTES) + page) * PAGE_BYTES)
  for (const address of used) ffi.setUint8(BigInt(address), 100_000, 1)
  assert.deepEqual(usedAddresses(process.pid, PAGE_BYTES), used)
})
