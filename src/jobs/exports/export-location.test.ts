import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { exportLocation } from './export-location.ts'

describe('the location of an export', () => {
  it('is a bucket in the service of the backup store', () => {
    const store = 's3://backups/some?endpoint=http://127.0.0.1:9000&region=x'
    assert.equal(exportLocation('b', 'a/c/', store), 's3://b/a/c?endpoint=http://127.0.0.1:9000&region=x')
    assert.equal(exportLocation('b', '', '/backups'), 's3://b')
  })

  it('can name a service or a folder', () => {
    assert.equal(exportLocation('s3://b/x/?region=y', 'z', 's3://c?region=w'), 's3://b/x/z?region=y')
    assert.equal(exportLocation('/exports', 'daily', 's3://c?region=w'), '/exports/daily')
  })
})
