import assert from 'node:assert/strict'
import { it } from 'node:test'
import { readerDiskMib } from './reader-disk.ts'

it('the disk limit of readers must be a positive whole number of MiB, if it is set', () => {
  assert.deepEqual([readerDiskMib(undefined), readerDiskMib(''), readerDiskMib('512')], [undefined, undefined, 512])
  for (const text of ['0', '-1', '1.5', '2GB'])
    assert.throws(() => readerDiskMib(text), /must be a positive whole number/)
})
