import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { it } from 'node:test'
import { createAuthority, issueServer } from '../crypto/certificates.ts'
import { EtcdConnection } from './etcd-connection.ts'

/** Longer than the first attempt. */
const RESPONSE_MS = 1200

it('calls to a slow etcd stop being repeated', async (context) => {
  const validity = { nowMs: Date.now(), days: 1 }
  const authority = createAuthority('test', validity)
  const { certificate, key } = issueServer(authority, ['127.0.0.1'], validity)
  const server = createServer({ cert: certificate, key }, (_, response) => {
    setTimeout(() => response.end('{}'), RESPONSE_MS)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const connection = new EtcdConnection({
    endpoints: () => [`https://127.0.0.1:${(server.address() as AddressInfo).port}`],
    credentials: () => ({ certificate, key, authorityCertificate: authority.certificate }),
  })
  context.after(() => {
    connection.close()
    server.close()
  })
  let calls = 1
  while ((await connection.call('kv/range', {}, { timeoutMs: 60_000 })).isRepeated) assert(++calls < 10)
})
