import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { ExternalKms } from './external-kms.ts'

describe('another KMS', () => {
  it('is unavailable when it accepts a request and never answers', { timeout: 120_000 }, async (context) => {
    const server = createServer(() => {}).listen(0, '127.0.0.1')
    context.after(() => server.close().closeAllConnections())
    await once(server, 'listening')
    const environment = {
      AWS_ACCESS_KEY_ID: 'AKIATEST',
      AWS_SECRET_ACCESS_KEY: 'secret',
      AWS_ENDPOINT_URL_KMS: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    }
    const generated = new ExternalKms(environment, 50).generate('arn:aws:kms:eu-central-1:111122223333:key/a', {})
    await assert.rejects(generated, { code: 'KeyUnavailableException' })
  })
})
