import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FollowRequests } from './source.ts'

describe('requests to follow a writer', () => {
  it('are carried out once a second unless the writer is another one', () => {
    const requests = new FollowRequests()
    const [a, b] = [
      { host: '127.0.0.1', port: 3306 },
      { host: '127.0.0.2', port: 3306 },
    ]
    const carriedOut = [
      requests.isNew(a, 0),
      requests.isNew({ ...a }, 100),
      requests.isNew({ ...a }, 900),
      requests.isNew(b, 950),
      requests.isNew(null, 960),
      requests.isNew(null, 970),
      requests.isNew(a, 980),
      requests.isNew(a, 1980),
    ]
    assert.deepEqual(carriedOut, [true, false, false, true, true, false, true, true])
  })
})
