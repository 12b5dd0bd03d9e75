import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { listLogFiles } from './engine-logs.ts'

describe('the log files of an engine', () => {
  it('are none before their folder exists, but unknown when it cannot be read', async () => {
    assert.deepEqual(await listLogFiles(join(tmpdir(), crypto.randomUUID())), [])
    await assert.rejects(listLogFiles(join(tmpdir(), 'x'.repeat(300))), { code: 'ENAMETOOLONG' })
  })
})
