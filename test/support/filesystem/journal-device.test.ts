import assert from 'node:assert/strict'
import { mkdtempDisposableSync, statSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import type { BlockNumber } from '../../../src/protocol/lsn.ts'
import { JournalDevice } from './journal-device.ts'

const BLOCK = 1 as BlockNumber
const filled = (byte: number): Uint8Array => new Uint8Array(8192).fill(byte)

it('a journal ignores a last write that was cut off at any point, and can be continued', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'borealis-journal-'))
  /** Reads the block when the journal is opened, then writes it. */
  const life = (name: string, write: number): number | undefined => {
    const journal = new JournalDevice(join(folder.path, name))
    const before = journal.isEmpty ? undefined : (journal.readInPlace(BLOCK, (bytes) => bytes[0]) as number)
    void journal.append([{ block: BLOCK, bytes: filled(write) }])
    journal.close()
    return before
  }
  for (const cut of [1, 4096, 8192 + 24, 8192 + 24 + 4]) {
    const path = join(folder.path, `${cut}`)
    life(`${cut}`, 1)
    life(`${cut}`, 2)
    truncateSync(path, statSync(path).size - cut)
    assert.deepEqual([life(`${cut}`, 3), life(`${cut}`, 4)], [1, 3])
  }
})
