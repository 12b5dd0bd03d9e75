import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { beginChange, newGroup } from '../../protocol/group.ts'
import { groupIndex, lsn, nodeId, volumeId } from '../../protocol/lsn.ts'
import { volumeKey } from '../registry/registry.ts'
import { formatGroupRecord, parseGroupRecord } from './group-record.ts'
import { changeVolume, createGroup, createVolume, readGroup, readVolume } from './registry-cells.ts'
import { claimEpoch, recordTruncation } from './volume-changes.ts'
import { formatVolumeRecord, newBranch, newVolume, parseVolumeRecord, volumeState } from './volume-record.ts'

const hasCode = (code: string) => (error: unknown) => error instanceof VolumeError && error.code === code
const fixture = (name: string): string =>
  readFileSync(new URL(`../../../test/fixtures/${name}-v1.json`, import.meta.url), 'utf8')

type Json = null | boolean | number | string | Json[] | { [key: string]: Json }

/** All variants of `json` with one invalid, missing or unknown value. */
function* invalidVariants(json: Json): Generator<Json> {
  if (json === null || typeof json !== 'object') {
    yield -1
    yield typeof json === 'string' ? 5 : 'text'
    yield {}
    return
  }
  yield 'text'
  if (Array.isArray(json)) {
    for (const [i, item] of json.entries()) for (const bad of invalidVariants(item)) yield json.with(i, bad)
    return
  }
  for (const [key, value] of Object.entries(json)) {
    for (const bad of invalidVariants(value)) yield { ...json, [key]: bad }
    const { [key]: _, ...rest } = json
    if (!/^\d+$/.test(key)) yield rest
  }
  yield { ...json, unknown: 1 }
}

for (const [name, reformat] of [
  ['volume-record', (json: string) => formatVolumeRecord(parseVolumeRecord(json))],
  ['group-record', (json: string) => formatGroupRecord(parseGroupRecord(json))],
] as const) {
  describe(`${name}, format 1`, () => {
    it('is the same after parsing and formatting', () => {
      assert.equal(reformat(fixture(name)), JSON.stringify(JSON.parse(fixture(name))))
    })

    it('refuses a newer format', () => {
      const newer = JSON.stringify({ ...JSON.parse(fixture(name)), format: 2, more: true })
      assert.throws(() => reformat(newer), hasCode('UnsupportedFormat'))
    })

    it('is refused with an invalid, missing or unknown value', () => {
      let count = 0
      for (const bad of invalidVariants(JSON.parse(fixture(name)))) {
        assert.throws(() => reformat(JSON.stringify(bad)), hasCode('Corrupt'), JSON.stringify(bad))
        count++
      }
      assert.ok(count > 100)
      assert.throws(() => reformat('{'), hasCode('Corrupt'))
    })
  })
}

describe('a volume record', () => {
  const parsed = parseVolumeRecord(fixture('volume-record'))
  const refuses = (change: object): void =>
    assert.throws(
      () => parseVolumeRecord(JSON.stringify({ ...JSON.parse(fixture('volume-record')), ...change })),
      hasCode('Corrupt'),
    )

  it('needs a cutoff at or above its base, unique pins, and ordered truncations', () => {
    refuses({ cutoff: parsed.base - 1 })
    refuses({ pins: [parsed.pins[0], parsed.pins[0]] })
    refuses({ truncations: [...parsed.truncations].reverse() })
    refuses({ truncations: [{ epoch: 1, from: 5, to: 4 }] })
    refuses({ groups: { '01': 'active' } })
  })

  it('needs an expiry for leases, and none for other pins', () => {
    refuses({ pins: [{ id: 'a', kind: 'lease', lsn: 50000 }] })
    refuses({ pins: [{ id: 'a', kind: 'pin', lsn: 50000, expiresAtMs: 1 }] })
  })

  it('lists each pinned LSN once in the state for nodes', () => {
    const pins = [...parsed.pins, { id: 'again', kind: 'pin' as const, lsn: lsn(41000) }]
    const state = volumeState({ ...parsed, pins }, 9)
    assert.deepEqual(state.pins, [41000, 45000, 268500100])
    assert.deepEqual([state.grantVersion, state.epoch, state.cutoff, state.truncations.length], [9, 4, 45000, 2])
  })

  it('of a branch starts at the LSN of the parent, with the same placement', () => {
    const branch = newBranch(volumeId(9), parsed, lsn(50000))
    assert.deepEqual(branch.parent, { volume: parsed.id, lsn: 50000 })
    assert.deepEqual([branch.placement, branch.base, branch.cutoff, branch.epoch], [parsed.placement, 50000, 50000, 0])
    assert.deepEqual(parseVolumeRecord(formatVolumeRecord(branch)), branch)
  })
})

describe('records in the registry', () => {
  const id = volumeId(3)

  it('are created once, read and changed', async () => {
    const registry = new MemoryRegistry()
    await assert.rejects(readVolume(registry, id), hasCode('NotFound'))
    await assert.rejects(changeVolume(registry, id, claimEpoch), hasCode('NotFound'))
    await createVolume(registry, newVolume(id, 8192, 100))
    await assert.rejects(createVolume(registry, newVolume(id, 8192, 100)), hasCode('AlreadyExists'))
    const changed = await changeVolume(registry, id, claimEpoch)
    assert.equal(changed.record.epoch, 1)
    assert.deepEqual((await readVolume(registry, id)).record, changed.record)
  })

  it('assign a different epoch to each concurrent opening', async () => {
    const registry = new MemoryRegistry()
    await createVolume(registry, newVolume(id, 8192, 100))
    const claims = await Promise.all(Array.from({ length: 8 }, () => changeVolume(registry, id, claimEpoch)))
    assert.deepEqual(claims.map(({ record }) => record.epoch).sort(), [1, 2, 3, 4, 5, 6, 7, 8])
  })

  it('are not written when nothing changed', async () => {
    const registry = new MemoryRegistry()
    await createVolume(registry, newVolume(id, 8192, 100))
    const before = await registry.get(volumeKey(id))
    await changeVolume(registry, id, (volume) => volume)
    assert.deepEqual(await registry.get(volumeKey(id)), before)
  })

  it('include the records of groups', async () => {
    const registry = new MemoryRegistry()
    const members = ['a', 'b', 'c'].flatMap((zone) =>
      (['full', 'tail'] as const).map((kind) => ({
        node: nodeId(zone + kind),
        incarnation: 'x',
        zone,
        kind,
        address: 'h:1',
      })),
    )
    const config = newGroup(groupIndex(2), members)
    await createGroup(registry, id, config)
    assert.deepEqual((await readGroup(registry, id, groupIndex(2))).record, config)
    const changing = beginChange(
      config,
      new Map([[nodeId('ctail'), { ...(members[5] as (typeof members)[0]), node: nodeId('new') }]]),
    )
    assert.deepEqual(parseGroupRecord(formatGroupRecord(changing)), changing)
  })
})

describe('the epoch in the state for nodes', () => {
  it('changes only when its truncation is recorded, as nodes would otherwise never apply the truncation', () => {
    const claimed = claimEpoch(newVolume(volumeId(1), 8192, 100))
    assert.equal(claimed.epoch, 1)
    assert.equal(volumeState(claimed, 7).epoch, 0)
    const recorded = recordTruncation(claimed, { epoch: 1, from: lsn(0), to: lsn(1000) })
    assert.equal(volumeState(recorded, 8).epoch, 1)
    assert.equal(volumeState(claimEpoch(recorded), 9).epoch, 1)
  })
})
