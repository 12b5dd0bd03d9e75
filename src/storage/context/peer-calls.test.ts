import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeCall, encodeFailure, encodeResult } from '../../protocol/call-message.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { volumeId } from '../../protocol/lsn.ts'
import { PeerCalls } from './peer-calls.ts'

function setUp() {
  const time = { ms: 0 }
  const sent: { readonly address: string; readonly request: number; readonly method: string }[] = []
  const peers = new PeerCalls(
    (address, parts) => {
      const { request, method } = decodeCall(Uint8Array.from(Buffer.concat(parts)).subarray(1))
      sent.push({ address, request, method })
    },
    () => time.ms,
  )
  const call = (address: string): string[] => {
    const answers: string[] = []
    peers.call(
      address,
      'head',
      { volume: volumeId(1) },
      (answer) =>
        answers.push('error' in answer ? answer.error.code : `${answer.value.vdl} ${answer.attachment.length}`),
      () => answers.push('overdue'),
    )
    return answers
  }
  const answer = (parts: Uint8Array[]): void =>
    peers.receiveResult(1, Uint8Array.from(Buffer.concat(parts)).subarray(1))
  const tickAt = (ms: number): void => {
    for (; time.ms < ms; peers.tick()) time.ms++
  }
  return { time, sent, peers, call, answer, tickAt }
}

describe('a call to a peer', () => {
  it('returns the answer of the peer, in any order', () => {
    const { sent, call, answer } = setUp()
    const [first, second, third] = [call('a'), call('b'), call('a')]
    assert.deepEqual(
      sent.map(({ address, method }) => [address, method]),
      [
        ['a', 'head'],
        ['b', 'head'],
        ['a', 'head'],
      ],
    )
    assert.equal(new Set(sent.map(({ request }) => request)).size, 3)
    answer(encodeResult(sent[2]?.request ?? 0, { vdl: 3, segments: [] }, new Uint8Array(5)))
    answer(encodeFailure(sent[0]?.request ?? 0, new VolumeError('UnknownSegment', 'none')))
    answer(encodeResult(sent[1]?.request ?? 0, { vdl: 2, segments: [] }))
    assert.deepEqual([first, second, third], [['UnknownSegment'], ['2 0'], ['3 5']])
  })

  it('is overdue after 500 ms, and still gets its response, once', () => {
    const { sent, call, answer, tickAt } = setUp()
    const first = call('a')
    tickAt(499)
    assert.deepEqual(first, [])
    tickAt(500)
    tickAt(3000)
    for (const vdl of [1, 2]) answer(encodeResult(sent[0]!.request, { vdl, segments: [] }))
    assert.deepEqual(first, ['overdue', '1 0'])
  })

  it('is overdue later if the peer was slow before, or is sending', () => {
    const { time, sent, peers, call, answer, tickAt } = setUp()
    call('a')
    time.ms = 1000
    answer(encodeResult(sent[0]!.request, { vdl: 1, segments: [] }))
    const second = call('a')
    tickAt(4999)
    peers.receiving(1)
    tickAt(8998)
    assert.deepEqual(second, [])
    tickAt(8999)
    assert.deepEqual(second, ['overdue'])
  })

  it('fails when the peer has answered a later call, has closed the connection, or stays silent', () => {
    const { sent, peers, call, answer, tickAt } = setUp()
    const [lost, silent] = [call('a'), call('b')]
    tickAt(500)
    answer(encodeResult(sent.findLast(({ address }) => address === 'a')!.request, {}))
    tickAt(501)
    const closed = call('a')
    peers.connectionClosed(1)
    assert.deepEqual([lost, closed, silent], [['overdue', 'TimedOut'], ['Unreachable'], ['overdue']])
    tickAt(20_000)
    assert.deepEqual(silent, ['overdue', 'TimedOut'])
  })

  it('ignores answers to unknown requests', () => {
    const { call, answer } = setUp()
    const answers = call('a')
    answer(encodeResult(999, { vdl: 1, segments: [] }))
    assert.throws(() => answer([new Uint8Array(5)]), { code: 'BadRequest' })
    assert.deepEqual(answers, [])
  })
})

describe('transfers from one peer', () => {
  /** Runs 20 endless transfers over a link. @returns its use, and the longest time that a response took at the end */
  function transferring(bytesPerMs: number, roundTripMs: number) {
    const { time, sent, peers, answer } = setUp()
    const arrivals: { atMs: number; sentAtMs: number; index: number; bytes: number }[] = []
    let freeAtMs = 0
    const start = (): void =>
      peers.transfer('a', {
        method: 'space',
        bytesWanted: 1 << 20,
        argument: (bytes) => {
          freeAtMs = Math.max(freeAtMs, time.ms + roundTripMs) + bytes / bytesPerMs
          arrivals.push({ atMs: freeAtMs, sentAtMs: time.ms, index: sent.length, bytes })
          return {}
        },
        overdue: () => {},
        done: start,
      })
    for (let i = 0; i < 20; i++) start()
    time.ms = roundTripMs
    answer(encodeResult(sent[0]!.request, {}))
    let [bytes, slowestMs] = [0, 0]
    for (let i = 0; i < 100; i++) {
      const next = arrivals.shift()!
      time.ms = next.atMs
      bytes += next.bytes
      slowestMs = Math.max(slowestMs, next.atMs - next.sentAtMs)
      answer(encodeResult(sent[next.index]!.request, {}, new Uint8Array(next.bytes)))
    }
    return { bytesPerMs: bytes / time.ms, slowestMs }
  }

  it('keep the queue of a slow link short', () => {
    const { bytesPerMs, slowestMs } = transferring(125, 300)
    assert.ok(bytesPerMs > 60 && slowestMs < 1200, `${bytesPerMs} bytes per ms, ${slowestMs} ms`)
  })

  it('fill a fast link', () => {
    assert.ok(transferring(125_000, 1).bytesPerMs > 110_000)
  })
})
