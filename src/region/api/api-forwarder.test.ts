import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { Agent } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { startApi } from '../../../test/support/api/api-server.ts'
import { connectLocally } from '../../ipc/local-stream.ts'
import { forwardApi } from './api-forwarder.ts'

const ANY_PORT = { host: '127.0.0.1', port: 0 }
const NO_METRICS = { serveMetrics: () => Promise.reject(new Error('unused')) }

function socketPath(context: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-api-'))
  context.after(() => rmSync(folder, { recursive: true }))
  return join(folder, 'api.sock')
}

describe('the API behind a forwarder', () => {
  it('accepts signatures, and knows the address of each client', async (context) => {
    const socket = socketPath(context)
    await using api = await startApi({}, { socket })
    const forwarder = await forwardApi(ANY_PORT, async () => connectLocally(socket), NO_METRICS)
    context.after(() => forwarder.close())
    const addresses = ['127.0.0.5', '127.0.0.6']
    for (const localAddress of addresses) {
      const rds = new RDS({
        ...{ endpoint: `http://${forwarder.address}`, region: api.region, credentials: api.credentials },
        requestHandler: { httpAgent: new Agent({ localAddress, keepAlive: true }) },
      })
      context.after(() => rds.destroy())
      for (const name of ['first', 'second'])
        await rds.createDBParameterGroup({
          DBParameterGroupName: `${name}-${localAddress.at(-1)}`,
          DBParameterGroupFamily: 'aurora-postgresql17',
          Description: name,
        })
    }
    assert.deepEqual(
      api.calls.map(({ sourceIPAddress }) => sourceIPAddress),
      addresses.flatMap((each) => [each, each]),
    )
  })

  it('closes a connection that does not begin with an address', async (context) => {
    const socket = socketPath(context)
    await using _ = await startApi({}, { socket })
    for (const start of ['GET /metrics HTTP/1.1\r\n\r\n', '1'.repeat(100)]) {
      const client = connectLocally(socket)
      client.on('data', () => assert.fail('it was answered'))
      client.write(start)
      await once(client, 'close')
    }
  })

  it('answers 503 with the reason while there is no manager', async (context) => {
    const forwarder = await forwardApi(ANY_PORT, () => Promise.reject(new Error('etcd has no leader')), NO_METRICS)
    context.after(() => forwarder.close())
    const response = await fetch(`http://${forwarder.address}/`, { method: 'POST', body: 'Action=DescribeDBClusters' })
    assert.equal(response.status, 503)
    assert.match(await response.text(), /etcd has no leader/)
  })

  it('names the setting when its address is in use', async (context) => {
    const connect = () => Promise.reject(new Error('unused'))
    const first = await forwardApi(ANY_PORT, connect, NO_METRICS)
    context.after(() => first.close())
    const port = Number(first.address.split(':')[1])
    await assert.rejects(forwardApi({ ...ANY_PORT, port }, connect, NO_METRICS), /choose another BOREALIS_API/)
  })
})
