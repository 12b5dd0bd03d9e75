import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ScriptedTransport } from '../../../test/support/fakes/scripted-transport.ts'
import { sixMembers } from '../../../test/support/storage/six-member-group.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { lsn, volumeId } from '../../protocol/lsn.ts'
import { decodeRead, encodePage } from '../../protocol/message.ts'
import { NodeClient } from '../nodes/node-client.ts'
import { type BlockRead, BlockReader } from './block-reader.ts'

function setUp() {
  const transport = new ScriptedTransport()
  const time = { ms: 0 }
  const client = new NodeClient(transport, { now: () => time.ms, wallClock: () => 0 })
  const blockReader = new BlockReader(client)
  const read = (count = 1, mayBeBehind?: BlockRead['mayBeBehind']): string[] => {
    const outcomes: string[] = []
    blockReader.read(
      {
        volume: volumeId(1),
        config: sixMembers(),
        block: 3,
        count,
        volumeEpoch: 1,
        readPoint: lsn(100),
        minScl: null,
        ...(mayBeBehind && { mayBeBehind }),
      },
      (outcome) => {
        if (outcome instanceof VolumeError) outcomes.push(outcome.code)
        else outcome.forEach(16, (_version, bytes) => outcomes.push(`byte ${bytes[0]}`))
      },
    )
    return outcomes
  }
  /** The addresses that reads were sent to since the last call, and the numbers of the requests. */
  const asked = (): { readonly address: string; readonly request: number }[] =>
    transport.take().map(({ address, body }) => ({ address, request: decodeRead(body).request }))
  const answer = (to: { address: string; request: number } | undefined, what: number | ErrorCode): void => {
    if (to === undefined) throw new Error('no request was sent')
    const status = typeof what === 'number' ? 'Ok' : what
    const bytes = typeof what === 'number' ? new Uint8Array(16).fill(what) : new Uint8Array()
    transport.arrive(to.address, encodePage({ request: to.request, status, version: lsn(9), bytes }))
  }
  /** Sends a read and answers it after a time. @returns the address that got the request */
  const answered = (afterMs: number): string | undefined => {
    read()
    const [one] = asked()
    time.ms += afterMs
    answer(one, 1)
    return one?.address
  }
  return { transport, time, client, blockReader, read, asked, answer, answered }
}

describe('a read', () => {
  it('is sent to one full member, not to a tail', () => {
    const { read, asked, answer } = setUp()
    const outcomes = read()
    const requests = asked()
    assert.equal(requests.length, 1)
    assert.ok(['a', 'c', 'e'].includes(requests[0]?.address ?? ''))
    answer(requests[0], 7)
    assert.deepEqual(outcomes, ['byte 7'])
  })

  it('is sent to members that may be behind only when the others have failed', () => {
    const { read, asked, answer } = setUp()
    const outcomes = read(1, ({ address }) => address !== 'e')
    const [first] = asked()
    assert.equal(first?.address, 'e')
    answer(first, 'Corrupt')
    answer(asked()[0], 7)
    assert.deepEqual(outcomes, ['byte 7'])
  })

  it('is sent to the fastest member, and occasionally to another', () => {
    const { asked, read, time, answer } = setUp()
    const speed: Record<string, number> = { a: 5, c: 1, e: 9 }
    const counts: Record<string, number> = { a: 0, c: 0, e: 0 }
    for (let i = 0; i < 640; i++) {
      read()
      const [one] = asked()
      time.ms += speed[one?.address ?? ''] ?? 0
      counts[one?.address ?? ''] = (counts[one?.address ?? ''] ?? 0) + 1
      answer(one, 1)
    }
    const { a = 0, c = 0, e = 0 } = counts
    assert.ok(c > 600, `c was asked ${c} times`)
    assert.ok(a + e >= 8, 'no other member was asked')
  })

  it('concurrent reads are spread over equally distant members, without slow ones', () => {
    const { asked, read, time, answer } = setUp()
    const speed: Record<string, number> = { a: 20, c: 20, e: 1000 }
    for (let i = 0; i < 3; i++) {
      read()
      const [one] = asked()
      time.ms += speed[one?.address ?? ''] ?? 0
      answer(one, 1)
    }
    for (let i = 0; i < 40; i++) read()
    const requests = asked()
    const count = (address: string): number => requests.filter((each) => each.address === address).length
    assert.ok(count('a') >= 19 && count('c') >= 19, `${count('a')} and ${count('c')} of 40`)
    for (const each of requests) answer(each, 1)
    for (let i = 0; i < 4; i++) read()
    assert.ok(count('e') <= 1 && asked().length === 4)
  })

  it('concurrent reads of single blocks stay with one near member, up to 32', () => {
    const { asked, read, answered } = setUp()
    for (let i = 0; i < 3; i++) answered(1)
    for (let i = 0; i < 40; i++) read()
    const addresses = asked().map(({ address }) => address)
    assert.deepEqual([new Set(addresses.slice(0, 32)).size, new Set(addresses).size], [1, 2])
  })

  it('is sent to a second member when the first is unusually slow; the first answer counts', () => {
    const { read, asked, answer, time, blockReader } = setUp()
    const outcomes = read()
    const [first] = asked()
    time.ms = 3.9
    blockReader.tick()
    assert.deepEqual(asked(), [], 'not yet')
    time.ms = 4
    blockReader.tick()
    const [second] = asked()
    assert.notEqual(second?.address, first?.address)
    answer(second, 2)
    answer(first, 1)
    assert.deepEqual(outcomes, ['byte 2'])
    assert.equal(blockReader.hedged, 1)
  })

  it('is sent to each full member at most once', () => {
    const { read, asked, answer, time, blockReader } = setUp()
    const outcomes = read()
    const all = asked()
    for (let i = 0; i < 10; i++) {
      time.ms += 50
      blockReader.tick()
      all.push(...asked())
    }
    assert.deepEqual(all.map(({ address }) => address).sort(), ['a', 'c', 'e'])
    answer(all[2], 3)
    assert.deepEqual(outcomes, ['byte 3'])
  })

  it('of several blocks may take longer', () => {
    const { answered, read, asked, time, blockReader } = setUp()
    for (let i = 0; i < 400; i++) answered(2)
    read(33)
    asked()
    time.ms += 20
    blockReader.tick()
    assert.deepEqual(asked(), [])
    time.ms += 4
    blockReader.tick()
    assert.equal(asked().length, 1)
  })

  it('waits longer for members with a high latency', () => {
    const { answered, read, asked, time, blockReader } = setUp()
    // All three members have a latency of 20 ms.
    const seen = new Set<string | undefined>()
    for (let i = 0; i < 400; i++) seen.add(answered(20))
    assert.ok(seen.size >= 2)
    read()
    asked()
    time.ms += 70
    blockReader.tick()
    assert.deepEqual(asked(), [])
    time.ms += 20
    blockReader.tick()
    assert.equal(asked().length, 1)
  })
})

describe('when a member cannot answer a read', () => {
  it('the next one is asked at once, until none is left', () => {
    const { read, asked, answer, transport } = setUp()
    const outcomes = read()
    const [first] = asked()
    answer(first, 'SuspectSegment')
    const [second] = asked()
    transport.down(second?.address ?? '')
    const [third] = asked()
    assert.deepEqual(outcomes, [])
    answer(third, 4)
    assert.deepEqual(outcomes, ['byte 4'])
    assert.equal(new Set([first?.address, second?.address, third?.address]).size, 3)
  })

  it('errors that all members would return end the read at once', () => {
    for (const code of ['ReadPointTooOld', 'StaleVolumeEpoch', 'StaleMembership'] as const) {
      const { read, asked, answer } = setUp()
      const outcomes = read()
      answer(asked()[0], code)
      assert.deepEqual([outcomes, asked()], [[code], []])
    }
  })

  it('the error of a member that answered is preferred to `Unreachable`', () => {
    for (const order of [
      ['ReadPointAhead', 'down', 'down'],
      ['down', 'ReadPointAhead', 'down'],
      ['down', 'down', 'ReadPointAhead'],
    ] as const) {
      const { read, asked, answer, transport } = setUp()
      const outcomes = read()
      for (const each of order) {
        const [one] = asked()
        if (each === 'down') transport.down(one?.address ?? '')
        else answer(one, each)
      }
      assert.deepEqual(outcomes, ['ReadPointAhead'], String(order))
    }
  })

  it('the read fails with `Unreachable` if all members are unreachable', () => {
    const { read, transport } = setUp()
    for (const name of ['a', 'c', 'e']) transport.unreachable.add(name)
    assert.deepEqual(read(), ['Unreachable'])
  })

  it('the read continues while another request is pending', () => {
    const { read, asked, answer, time, blockReader } = setUp()
    const outcomes = read()
    const [slow] = asked()
    time.ms += 50
    blockReader.tick()
    answer(asked()[0], 'SuspectSegment')
    answer(asked()[0], 'SuspectSegment')
    assert.deepEqual(outcomes, [])
    answer(slow, 5)
    assert.deepEqual(outcomes, ['byte 5'])
  })

  it('the read ends with a timeout', () => {
    const { read, time, client, blockReader } = setUp()
    const outcomes = read()
    for (let i = 0; i < 20; i++) {
      time.ms += 200
      client.tick()
      blockReader.tick()
    }
    assert.deepEqual(outcomes, ['TimedOut'])
  })
})

describe('a late answer', () => {
  it('is ignored, and does not match a later read', () => {
    const { read, asked, answer, time, blockReader } = setUp()
    const first = read()
    const [slow] = asked()
    time.ms += 50
    blockReader.tick()
    answer(asked()[0], 2)
    const second = read()
    answer(slow, 9)
    assert.deepEqual([first, second], [['byte 2'], []])
    answer(asked()[0], 3)
    assert.deepEqual(second, ['byte 3'])
  })
})
