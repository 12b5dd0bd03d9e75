import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ScriptedTransport } from '../../../test/support/fakes/scripted-transport.ts'
import { decodeCall, encodeFailure, encodeResult } from '../../protocol/call-message.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { groupIndex, lsn, volumeId } from '../../protocol/lsn.ts'
import { type Ack, decodeRead, encodePage, MessageType } from '../../protocol/message.ts'
import { type BlockRun, PagesEncoder } from '../../protocol/pages.ts'
import { NodeClient } from './node-client.ts'

const READ = {
  volume: volumeId(1),
  group: groupIndex(0),
  block: 3,
  count: 1,
  volumeEpoch: 1,
  membershipEpoch: 1,
  readPoint: lsn(100),
  minScl: null,
}

function setUp() {
  const transport = new ScriptedTransport()
  const time = { ms: 0 }
  const client = new NodeClient(transport, { now: () => time.ms, wallClock: () => 0 })
  const read = (address: string): { readonly number: number; readonly outcomes: (BlockRun | VolumeError)[] } => {
    const outcomes: (BlockRun | VolumeError)[] = []
    return { number: client.read(address, READ, (outcome) => outcomes.push(outcome)), outcomes }
  }
  return { transport, time, client, read }
}

const codes = (outcomes: readonly (BlockRun | VolumeError)[]): string[] =>
  outcomes.map((outcome) => (outcome instanceof VolumeError ? outcome.code : 'page'))
const hasCode = (code: string) => (error: unknown) => error instanceof VolumeError && error.code === code
const page = (request: number, byte = 7) =>
  encodePage({ request, status: 'Ok', version: lsn(50), bytes: new Uint8Array(16).fill(byte) })

describe('a call', () => {
  it('ends with a result owned by the caller, or with the node’s error', async () => {
    const { transport, client } = setUp()
    const good = client.call('a', 'head', { volume: volumeId(1) })
    const bad = client.call('b', 'head', { volume: volumeId(1) })
    const [first, second] = transport.take().map(({ type, body }) => {
      assert.equal(type, MessageType.CALL)
      return decodeCall(body)
    })
    assert.deepEqual([first?.method, first?.argument], ['head', { volume: 1 }])
    const attachment = Uint8Array.of(1, 2, 3)
    transport.arrive('b', encodeFailure(second?.request ?? 0, new VolumeError('UnknownSegment', 'none')))
    transport.arrive('a', encodeResult(first?.request ?? 0, { vdl: 9 }, attachment))
    assert.deepEqual(await good, { value: { vdl: 9 }, attachment })
    await assert.rejects(bad, hasCode('UnknownSegment'))
  })

  it('ends early for a node that is away and did not answer before, until it answers', async () => {
    const { transport, client, time } = setUp()
    client.isAway = (address) => address === 'away'
    const timeOut = async (address: string): Promise<number> => {
      const startMs = time.ms
      const call = client.call(address, 'status', {})
      for (; client.isWaiting; client.tick()) time.ms += 10
      await assert.rejects(call, hasCode('TimedOut'))
      return time.ms - startMs
    }
    assert.deepEqual([await timeOut('slow'), await timeOut('slow')], [1000, 1000])
    assert.deepEqual([await timeOut('away'), await timeOut('away')], [1000, 20])
    transport.arrive('away', encodeResult(999, {}))
    client.tick()
    assert.equal(await timeOut('away'), 1000)
  })

  it('ends once: by timeout, loss of the connection, or an answer; later answers are ignored', async () => {
    const { transport, client, time } = setUp()
    const slow = client.call('a', 'status', {}, 100)
    const lost = client.call('b', 'status', {})
    const other = client.call('c', 'status', {})
    time.ms = 99
    client.tick()
    transport.down('b')
    await assert.rejects(lost, hasCode('Unreachable'))
    time.ms = 100
    client.tick()
    await assert.rejects(slow, hasCode('TimedOut'))
    const requests = transport.take().map(({ body }) => decodeCall(body).request)
    for (const request of requests) {
      transport.arrive('a', encodeResult(request, request))
      transport.arrive('a', encodeResult(request, 'again'))
    }
    assert.equal((await other).value as unknown, requests[2])
  })

  it('that was never sent ends with its timeout, although the node is sending again', async () => {
    const { transport, client, time } = setUp()
    transport.unreachable.add('a')
    const call = client.call('a', 'status', {})
    for (; client.isWaiting; client.tick()) {
      time.ms += 100
      transport.acknowledge('a', volumeId(1), {})
    }
    await assert.rejects(call, hasCode('TimedOut'))
    assert.equal(time.ms, 1000)
  })

  it('to an unreachable node ends with its timeout, so that callers do not retry without a pause', async () => {
    const { transport, client, time } = setUp()
    transport.unreachable.add('a')
    let state: 'waiting' | 'ended' = 'waiting'
    const call = client.call('a', 'status', {}).finally(() => {
      state = 'ended'
    })
    call.catch(() => undefined)
    await Promise.resolve()
    assert.equal(state, 'waiting')
    for (; time.ms < 1_000; client.tick()) time.ms += 100
    await assert.rejects(call, hasCode('TimedOut'))
  })
})

describe('a read', () => {
  it('ends with the page or the node’s error', () => {
    const { transport, read } = setUp()
    const [good, bad] = [read('a'), read('b')]
    const [first] = transport.take()
    assert.deepEqual(decodeRead(first?.body ?? new Uint8Array()), { ...READ, request: good.number, wantsPages: true })
    transport.arrive('a', page(good.number))
    transport.arrive(
      'b',
      encodePage({ request: bad.number, status: 'ReadPointTooOld', version: lsn(0), bytes: new Uint8Array() }),
    )
    transport.arrive('a', page(good.number, 8))
    assert.deepEqual([codes(good.outcomes), codes(bad.outcomes)], [['page'], ['ReadPointTooOld']])
  })

  it('of several blocks ends with those that the node has sent', () => {
    const { transport, client } = setUp()
    const found: number[] = []
    const request = client.read('a', { ...READ, count: 4 }, (outcome) => {
      assert.ok(!(outcome instanceof VolumeError))
      outcome.forEach(16, (_version, bytes) => found.push(bytes[0] ?? 0))
    })
    assert.equal(decodeRead(transport.take()[0]?.body ?? new Uint8Array()).count, 4)
    const pages = new PagesEncoder()
    pages.start()
    for (const byte of [5, 6]) pages.add(lsn(50), 0, new Uint8Array(16).fill(byte))
    const message = pages.finish(request)
    const damaged = message.slice()
    damaged[20]! ^= 1
    transport.arrive('a', damaged)
    assert.deepEqual(found, [], 'a damaged message counts as lost')
    transport.arrive('a', message)
    assert.deepEqual(found, [5, 6])
  })

  it('fails at once when the node is unreachable or its connection is lost', () => {
    const { transport, read } = setUp()
    transport.unreachable.add('a')
    assert.deepEqual(codes(read('a').outcomes), ['Unreachable'])
    const lost = read('b')
    const other = read('c')
    transport.down('b')
    assert.deepEqual([codes(lost.outcomes), codes(other.outcomes)], [['Unreachable'], []])
  })

  it('waits while the node is sending, unless it has answered a later request', () => {
    const { transport, client, time, read } = setUp()
    const slow = read('a')
    for (; time.ms < 10_000; time.ms += 100) {
      transport.acknowledge('a', volumeId(1), {})
      client.tick()
    }
    assert.deepEqual(slow.outcomes, [])
    transport.arrive('a', page(read('a').number))
    client.tick()
    assert.deepEqual(codes(slow.outcomes), ['TimedOut'])
  })

  it('waits longer after a late response', () => {
    const { transport, client, time, read } = setUp()
    const codesAfter2s = (): string[] => {
      const { number, outcomes } = read('a')
      for (const endMs = time.ms + 2000; time.ms < endMs; client.tick()) time.ms += 100
      transport.arrive('a', page(number))
      return codes(outcomes)
    }
    assert.deepEqual([codesAfter2s(), codesAfter2s()], [['TimedOut'], ['page']])
  })

  it('gets a response that arrived while this process was stalled', () => {
    const { transport, client, time, read } = setUp()
    const { number, outcomes } = read('a')
    time.ms = 5000
    client.tick()
    transport.arrive('a', page(number))
    assert.deepEqual(codes(outcomes), ['page'])
  })

  it('has a timeout', () => {
    const { client, time, read } = setUp()
    const slow = read('a')
    time.ms = 999
    client.tick()
    assert.deepEqual(slow.outcomes, [])
    time.ms = 1_000
    client.tick()
    client.tick()
    assert.deepEqual(codes(slow.outcomes), ['TimedOut'])
  })
})

describe('a damaged message', () => {
  it('is ignored like a lost one', () => {
    const { transport, client, time, read } = setUp()
    const each = read('a')
    client.call('a', 'status', {}).catch(() => undefined)
    const damaged = Uint8Array.from(Buffer.concat(page(each.number)))
    damaged[30] = (damaged[30] as number) ^ 1
    for (const type of [...Object.values(MessageType), 99]) {
      transport.arrive('a', Uint8Array.of(type))
      transport.arrive('a', new Uint8Array(40).fill(0xff).fill(type, 0, 1))
    }
    transport.arrive('a', damaged)
    client.tick()
    assert.deepEqual(each.outcomes, [])
    for (; time.ms < 1_000; client.tick()) time.ms += 100
    assert.deepEqual(codes(each.outcomes), ['TimedOut'])
  })
})

describe('an acknowledgement', () => {
  it('goes to the listeners of its volume only', () => {
    const { transport, client } = setUp()
    const received: string[] = []
    const listener = (name: string) => ({
      handleAck: (address: string, ack: Ack) => received.push(`${name} ${address} ${ack.scl}`),
      handleDisconnect: () => {},
      handleReconnect: (address: string) => received.push(`${name} up ${address}`),
    })
    const [one, two, other] = ['one', 'two', 'other'].map(listener) as [
      ReturnType<typeof listener>,
      ReturnType<typeof listener>,
      ReturnType<typeof listener>,
    ]
    client.listen(volumeId(1), one)
    client.listen(volumeId(1), two)
    client.listen(volumeId(2), other)
    transport.acknowledge('a', volumeId(1), { scl: lsn(5) })
    client.unlisten(volumeId(1), one)
    transport.acknowledge('a', volumeId(1), { scl: lsn(6) })
    transport.acknowledge('a', volumeId(3), { scl: lsn(7) })
    transport.up('a')
    client.unlisten(volumeId(1), two)
    client.unlisten(volumeId(9), two)
    transport.acknowledge('a', volumeId(1), { scl: lsn(8) })
    assert.deepEqual(received, ['one a 5', 'two a 5', 'two a 6', 'two up a', 'other up a'])
  })
})
