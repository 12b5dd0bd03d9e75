import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Random } from '../../sim/random.ts'
import { applyRanges } from './delta.ts'
import { applyMoves, diffWithMoves } from './moves.ts'

function payloadOf(before: Uint8Array, next: Uint8Array): Uint8Array {
  const out = new Uint8Array(Math.min(2 * next.length + 32, 65_536))
  const length = diffWithMoves(before, next, out)
  assert(length > 0 && length % 4 === 0, `a payload of ${length} bytes`)
  return out.slice(0, length)
}

function applied(payload: Uint8Array, before: Uint8Array): Uint8Array {
  const block = before.slice()
  applyMoves(payload, block)
  return block
}

/** Two versions of a block, between which parts were moved, replaced or cleared. Few distinct bytes cause false matches. */
function randomVersions(seed: number): [Uint8Array, Uint8Array] {
  const random = new Random(seed)
  const [length, mask] = [random.pick([16, 64, 256, 8192, 64_512]), random.pick([0xff, 0xff, 1])]
  const before = random.fill(new Uint8Array(length)).map((byte) => byte & mask)
  const next = before.slice()
  for (let edits = random.magnitude(1, 100); edits > 0; edits--) {
    const from = random.below(length)
    const part = next.subarray(from, from + random.magnitude(1, length))
    if (random.chance(0.5)) next.copyWithin(random.below(length), from, from + part.length)
    else if (random.chance(0.7)) random.fill(part)
    else part.fill(0)
  }
  return [before, next]
}

describe('a delta with moves', () => {
  it('turns any block into any other', () => {
    for (let seed = 0; seed < 1000; seed++) {
      const [before, next] = randomVersions(seed)
      assert.deepEqual(applied(payloadOf(before, next), before), next, `seed ${seed}`)
    }
  })

  it('stores a few bytes for rows that move by any distance', () => {
    const before = new Random(1).fill(new Uint8Array(8192))
    for (let shift = -300; shift <= 300; shift++) {
      const { length } = payloadOf(before, before.slice().copyWithin(1000 + shift, 1000, 7000))
      assert(length <= 24, `${length} bytes for a shift of ${shift}`)
    }
  })

  it('is complete, or does not fit', () => {
    for (let seed = 0; seed < 200; seed++) {
      const [before, next] = randomVersions(seed)
      const whole = payloadOf(before, next)
      const out = new Uint8Array(Math.max(0, whole.length - 8 + (seed % 24)))
      const length = diffWithMoves(before, next, out)
      if (length >= 0) assert.deepEqual(out.subarray(0, length), whole)
    }
  })

  it('keeps its format', () => {
    const before = Uint8Array.from({ length: 144 }, (_, at) => at)
    const payload = Uint8Array.of(0xff, 0xff, ...[2, 7, 7, 0x82, 1, 3], ...[0, 11, 2], ...[1, 9, 0, 0], 0)
    assert.deepEqual([...applied(payload, before)], [7, 7, ...before.subarray(0, 130), ...before.subarray(133), 9])
  })

  it('is refused if it is cut off, too long, or reaches outside its block', () => {
    for (const steps of [[], [0, 8, 0], [17], [16, 1, 2], [0, 17, 0], [0, 16, 1], [0, 16, 2], [0, 16, 0, 0, 0, 0, 0]])
      assert.throws(
        () => applied(Uint8Array.of(0xff, 0xff, ...steps), new Uint8Array(16)),
        { code: 'Corrupt' },
        `${steps}`,
      )
  })

  it('is refused by versions that take it for ranges', () => {
    for (let seed = 0; seed < 50; seed++) {
      const [before, next] = randomVersions(seed)
      assert.throws(() => applyRanges(payloadOf(before, next), before), { code: 'Corrupt' })
    }
  })
})
