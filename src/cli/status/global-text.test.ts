import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { GlobalClusterStatus } from '../../region/status/region-status.ts'
import { globalTexts } from './global-text.ts'

it('the status of a global cluster says that it has no writer, and where to create one', () => {
  const global: GlobalClusterStatus = {
    name: 'world',
    kind: 'global',
    status: 'available',
    term: 1,
    members: [{ cluster: 'shop', region: 'local-2', role: 'primary', state: 'connected', lagMs: null }],
    endpoint: null,
    waitingFor: null,
  }
  assert.doesNotMatch(globalTexts([global]).join('\n'), /no writer/)
  assert.match(globalTexts([{ ...global, hasNoWriter: true }]).join('\n'), /world: it has no writer: .* in local-2/)
})
