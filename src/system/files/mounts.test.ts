import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { describe, it } from 'node:test'
import { durabilityProblem, mountOf } from './mounts.ts'

describe('the file system of a folder', () => {
  it('is found if the folder exists', () => {
    assert.equal(mountOf('/proc')?.type, 'proc')
    assert.equal(mountOf('/proc/none'), undefined)
  })

  it('is reported if it is in memory', { skip: !existsSync('/dev/shm') && 'there is no /dev/shm' }, () => {
    assert.match(durabilityProblem(['/none', '/dev/shm']) ?? '', /^\/dev\/shm is on tmpfs in memory: [^\n]+$/)
    assert.equal(durabilityProblem(['/none']), undefined)
  })
})
