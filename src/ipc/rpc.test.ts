import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MessageChannel } from 'node:worker_threads'
import { type ErrorCodec, PendingCalls, Rpc } from './rpc.ts'

describe('pending calls', () => {
  it('are matched by id, and only those without a response are sent again', async () => {
    const [calls, sent] = [new PendingCalls<string>(), [] as number[]]
    const results = [1, 2, 3].map((id) => calls.call(id, () => sent.push(id)).catch((error: unknown) => error))
    calls.resolve(2, 'second')
    calls.resolve(9, 'unknown')
    calls.resend()
    calls.rejectAll('closed')
    calls.resend()
    assert.deepEqual(await Promise.all(results), ['closed', 'second', 'closed'])
    assert.deepEqual(sent, [1, 2, 3, 1, 3])
  })

  it('fail when their request cannot be sent', async () => {
    const calls = new PendingCalls<string>()
    await assert.rejects(
      calls.call(1, () => assert.fail('too long')),
      /too long/,
    )
    calls.resend()
  })
})

function connect(t: TestContext, errors?: ErrorCodec) {
  const { port1, port2 } = new MessageChannel()
  t.after(() => port1.close())
  const notes: string[] = []
  const near = { note: (text: string): void => void notes.push(text) }
  const far = {
    add: (a: number, b: number): number => a + b,
    report: (text: string): void => server.notify('note', text),
    fail: (): never => assert.fail('refused'),
    hang: (): Promise<void> => new Promise(() => {}),
  }
  // JSON drops results that are undefined.
  const client = new Rpc<typeof near, typeof far>((message) => port1.postMessage(JSON.stringify(message)), near, errors)
  const server = new Rpc<typeof far, typeof near>((message) => port2.postMessage(JSON.stringify(message)), far, errors)
  port1.on('message', (text) => void client.receive(JSON.parse(text)))
  port2.on('message', (text) => void server.receive(JSON.parse(text)))
  return { client, notes }
}

describe('calls over a channel', () => {
  it('return results, and follow the notifications that their method has sent', async (t) => {
    const { client, notes } = connect(t)
    assert.deepEqual(await Promise.all([client.call('add', 1, 2), client.call('report', 'busy')]), [3, undefined])
    assert.deepEqual(notes, ['busy'])
  })

  it("fail with the method's error, in the form of the codec", async (t) => {
    await assert.rejects(connect(t).client.call('fail'), { message: 'refused' })
    const codec: ErrorCodec = { encode: (error) => Object(error).code, decode: (code) => new Error(`${code}`) }
    await assert.rejects(connect(t, codec).client.call('fail'), { message: 'ERR_ASSERTION' })
  })

  it('do not wait for each other, and fail when the channel has ended', async (t) => {
    const { client } = connect(t)
    const hanging = client.call('hang')
    assert.equal(await client.call('add', 2, 2), 4)
    client.end(new Error('gone'))
    await assert.rejects(hanging, /gone/)
    await assert.rejects(client.call('add', 1, 1), /gone/)
  })
})

it('rejects malformed messages and undeclared methods, without a call', async () => {
  const [sent, calls]: [unknown[], unknown[]] = [[], []]
  const own = { count: 0, note: (...values: unknown[]): void => void calls.push(values) }
  const rpc = new Rpc<Pick<typeof own, 'note'>, object>((message) => sent.push(message), own)
  const malformed = [null, 'note', [], {}, { error: 1 }, { method: 'note' }, { method: 'note', values: 'ab' }]
  for (const message of [...malformed, { method: ['note'], values: [] }, { id: {}, method: 'note', values: [] }])
    await assert.rejects(rpc.receive(message), { code: 'InvalidField' })
  for (const method of ['constructor', 'toString', '__defineGetter__', '__proto__', 'count', 'other']) {
    await rpc.receive({ id: 1, method, values: [] })
    assert.deepEqual(sent.splice(0), [{ id: 1, error: 'message.method must be a declared method' }])
  }
  assert.deepEqual(calls, [])
})
