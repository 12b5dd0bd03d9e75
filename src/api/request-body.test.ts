import assert from 'node:assert/strict'
import { PassThrough, Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { userWithPolicy } from '../../test/support/api/account-fixture.ts'
import { startApi } from '../../test/support/api/api-server.ts'
import { postJson } from '../../test/support/api/data-api.ts'
import { signer } from '../../test/support/api/signed-request.ts'
import { BodyReader } from './request-body.ts'

const MIB = 1 << 20
const bodyOf = (bytes: number): Readable => Readable.from([Buffer.alloc(bytes)])
const anySender = (): void => {}

describe('the body of a request', () => {
  it('is refused while too many large ones arrive, until one of them ends in any way', async () => {
    const reader = new BodyReader(MIB)
    const slow = new PassThrough()
    const reading = reader.read(slow, MIB, anySender)
    slow.write(Buffer.alloc(MIB))
    await turn()
    await assert.rejects(reader.read(bodyOf(MIB), MIB, anySender), { code: 'ServiceUnavailable' })
    assert.equal((await reader.read(bodyOf(1000), MIB, anySender)).length, 1000)
    slow.destroy(new Error('disconnected'))
    await assert.rejects(reading, /disconnected/)
    assert.equal((await reader.read(bodyOf(MIB), MIB, anySender)).length, MIB)
  })

  it('takes no memory if its access key is unknown', async () => {
    const reader = new BodyReader(MIB)
    const slow = new PassThrough()
    const reading = reader.read(slow, MIB, () => assert.fail('unknown'))
    slow.write(Buffer.alloc(MIB))
    await turn()
    assert.equal((await reader.read(bodyOf(MIB), MIB, anySender)).length, MIB)
    slow.end()
    await assert.rejects(reading, /unknown/)
  })

  it('is neither parsed with too many values nor logged in full', async () => {
    await using api = await startApi()
    const user = await userWithPolicy(api, 'nobody', [{ Effect: 'Deny', Action: '*', Resource: '*' }])
    async function listSecrets(input: object): Promise<string> {
      const { host, hostname } = new URL(api.endpoint)
      const request = { method: 'POST', protocol: 'http:', hostname, path: '/', body: JSON.stringify(input) }
      const { headers } = await signer(user, { service: 'secretsmanager' }).sign({
        ...request,
        headers: { host, 'x-amz-target': 'secretsmanager.ListSecrets' },
      })
      return (await fetch(api.endpoint, { ...request, headers })).text()
    }
    const Filters = Array(300_000).fill({})
    assert.match(await listSecrets({ Filters }), /at most 50000 values/)
    assert.match((await postJson(user, '/cluster', { Filters }, 'dsql')).text, /at most 50000 values/)
    assert.match(await listSecrets({ NextToken: 'x'.repeat(200_000) }), /AccessDenied/)
    assert.equal(api.calls.at(-1)?.requestParameters, null)
  })
})
