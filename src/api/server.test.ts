import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startApi } from '../../test/support/api/api-server.ts'
import { beginRequest } from '../../test/support/api/unfinished-request.ts'

it('the API stops although a client never completes its request, and keeps its address', async (t) => {
  await using api = await startApi()
  using _ = await beginRequest(api.endpoint)
  const { address } = api.server
  t.mock.timers.enable({ apis: ['setInterval'] })
  const stopped = api.server.stop()
  assert.equal(api.server.address, address)
  t.mock.timers.tick(30_000)
  await stopped
  t.mock.timers.reset()
})
