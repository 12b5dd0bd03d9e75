import assert from 'node:assert/strict'
import { once } from 'node:events'
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { after, describe, it } from 'node:test'
import { storedRecords } from '../../../test/support/api/decrypted-activity.ts'
import { configuredTarget } from './configured-target.ts'
import { FolderTarget } from './folder-target.ts'

const HOUR_MS = 3_600_000

describe('a folder for activity streams', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-activity-'))
  after(() => rmSync(folder, { recursive: true }))

  it('gets a file for each hour, whose records are complete lines', async () => {
    let nowMs = Date.UTC(2026, 11, 21, 14, 59)
    const target = new FolderTarget(folder, 24 * HOUR_MS, () => nowMs)
    await target.put('one', 'db-1', ['a', 'b'])
    const first = join(folder, 'one', '2026-12-21-14.jsonl')
    assert.equal(statSync(first).mode & 0o777, 0o600)
    // A crash in the middle of a write.
    appendFileSync(first, 'tor')
    await target.put('one', 'db-1', ['c'])
    nowMs += HOUR_MS
    await target.put('one', 'db-1', ['d'])
    assert.deepEqual(storedRecords(join(folder, 'one')), ['a', 'b', 'tor', 'c', 'd'])
    utimesSync(first, 0, 0)
    nowMs += HOUR_MS
    await target.put('one', 'db-1', ['e'])
    assert.deepEqual(readdirSync(join(folder, 'one')).sort(), ['2026-12-21-15.jsonl', '2026-12-21-16.jsonl'])
  })
})

describe('Kinesis', () => {
  it('gets signed requests, a stream that is missing, and records again that it has refused', async () => {
    const stored: string[] = []
    const operations: string[] = []
    let exists = false
    let refusals = 1
    const answerTo = (operation: string, input: { Records?: { Data: string }[] }): [number, object] => {
      if (operation === 'CreateStream') exists = true
      if (operation === 'DescribeStreamSummary') return [200, { StreamDescriptionSummary: { StreamStatus: 'ACTIVE' } }]
      if (operation !== 'PutRecords') return [200, {}]
      if (!exists) return [400, { __type: 'com.amazonaws#ResourceNotFoundException', message: 'no stream' }]
      const records = (input.Records ?? []).map(({ Data }, index) => {
        if (index === 1 && refusals-- > 0) return { ErrorCode: 'ProvisionedThroughputExceededException' }
        stored.push(Buffer.from(Data, 'base64').toString())
        return { SequenceNumber: '1', ShardId: '0' }
      })
      return [200, { Records: records }]
    }
    const handle = async (request: IncomingMessage): Promise<[number, object]> => {
      const operation = `${request.headers['x-amz-target']}`.replace('Kinesis_20131202.', '')
      operations.push(operation)
      assert.match(
        `${request.headers.authorization}`,
        /^AWS4-HMAC-SHA256 Credential=AKIATEST\/\d+\/eu-central-1\/kinesis/,
      )
      return answerTo(operation, JSON.parse((await buffer(request)).toString()))
    }
    const server = createServer((request, response) => {
      void handle(request).then(([status, answer]) => response.writeHead(status).end(JSON.stringify(answer)))
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const environment = {
      BOREALIS_ACTIVITY_STREAMS: 'kinesis://eu-central-1',
      AWS_ACCESS_KEY_ID: 'AKIATEST',
      AWS_SECRET_ACCESS_KEY: 'secret',
      AWS_ENDPOINT_URL_KINESIS: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    }
    const target = configuredTarget('/none', environment)
    await target.put('one', 'db-1', ['a', 'b', 'c'])
    assert.deepEqual(stored, ['a', 'c', 'b'])
    const expected = ['PutRecords', 'CreateStream', 'DescribeStreamSummary', 'PutRecords', 'PutRecords']
    assert.deepEqual(operations, expected)
    server.closeAllConnections()
    server.close()
    await assert.rejects(target.put('one', 'db-1', ['d']), { code: /^(ECONNREFUSED|ECONNRESET|EPIPE)$/ })
  })

  it('gets the credentials of a profile, and its refusals are reported with their code', async (context) => {
    const folder = mkdtempSync(join(tmpdir(), 'borealis-profile-'))
    writeFileSync(join(folder, 'keys'), '[audit]\naws_access_key_id = AKIAPROFILE\naws_secret_access_key = secret\n')
    let authorization = ''
    await using server = createServer((request, response) => {
      authorization = `${request.headers.authorization}`
      const refusal = { __type: 'AccessDeniedException', message: 'not allowed' }
      response.writeHead(400, { connection: 'close' }).end(JSON.stringify(refusal))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    // The client reads the variables of the process. It must find nothing but this profile and this server.
    const { env } = process
    context.after(() => {
      process.env = env
      rmSync(folder, { recursive: true })
    })
    process.env = {
      BOREALIS_ACTIVITY_STREAMS: 'kinesis://eu-central-1',
      AWS_PROFILE: 'audit',
      AWS_SHARED_CREDENTIALS_FILE: join(folder, 'keys'),
      AWS_CONFIG_FILE: '/dev/null',
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_ENDPOINT_URL_KINESIS: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    }
    await assert.rejects(configuredTarget('/none').put('one', 'db-1', ['a']), {
      message: 'Kinesis responded with AccessDeniedException: not allowed',
    })
    assert.match(authorization, /Credential=AKIAPROFILE\//)
  })

  it('needs valid settings', () => {
    const open = (env: NodeJS.ProcessEnv) => () => configuredTarget('/none', env)
    assert.throws(open({ BOREALIS_ACTIVITY_STREAMS: 'here' }), /absolute path or kinesis:/)
    assert.throws(open({ BOREALIS_ACTIVITY_STREAMS: 'kinesis://eu-central-1' }), /needs credentials/)
  })
})
