import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { StoredCopy, StoredSegment } from '../../host/interface/stored-copy.ts'
import { beginChange, endChange, type GroupConfig, type Member, newGroup } from '../../protocol/group.ts'
import { groupIndex, lsn, nodeId, type VolumeId, volumeId, volumeName } from '../../protocol/lsn.ts'
import { parseNodeRecord } from '../../volume/records/fleet-nodes.ts'
import { formatGroupRecord, parseGroupRecord } from '../../volume/records/group-record.ts'
import {
  formatVolumeRecord,
  newBranch,
  newVolume,
  parseVolumeRecord,
  type VolumeRecord,
  volumeState,
} from '../../volume/records/volume-record.ts'
import { groupKey, nodeKey, restoreKey, volumeKey } from '../../volume/registry/registry.ts'
import { updateCells } from './restore-check.ts'

const [id, other, group] = [volumeId(7), volumeId(8), groupIndex(0)]
/** Nodes with odd numbers are full. Each has a host of its own, with its name. */
const memberOf = (node: string): Member => ({
  ...{ node: nodeId(node), incarnation: node, zone: node.charAt(0), address: node },
  kind: Number(node.slice(1)) % 2 === 1 ? 'full' : 'tail',
})
const members = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'].map(memberOf)
const first = newGroup(group, members)
const opening = (epoch: number) => ({ epoch, from: lsn(epoch * 1000), to: lsn(epoch * 1000 + 500) })
const opened = { epoch: 1, geometryEpoch: 1, groups: new Map([[group, 'active' as const]]), truncations: [opening(1)] }
const backedUp: VolumeRecord = { ...newVolume(id, 8192, 1024), ...opened }
const clone: VolumeRecord = { ...newBranch(other, backedUp, lsn(700)), ...opened }
const withClone: VolumeRecord = { ...backedUp, pins: [{ id: volumeName(other), kind: 'branch', lsn: clone.base }] }

const copiesOf = (record: VolumeRecord, segment: Partial<StoredSegment> = {}, configs = [first]): StoredCopy[] =>
  configs[0]!.members.map(({ incarnation }) => ({
    incarnation,
    state: volumeState(record, 1),
    fencedEpoch: record.epoch,
    segments: configs.map((config) => ({ config, suspect: false, inherits: false, ...segment })),
  }))

interface Options {
  readonly records?: readonly VolumeRecord[]
  readonly isForced?: boolean
  /** Hosts that answer, and no longer have their node. */
  readonly wiped?: readonly string[]
  readonly more?: readonly [string, string][]
}

function restore(copies: readonly StoredCopy[], options: Options = {}) {
  const { records = [backedUp], isForced = false, wiped = [], more = [] } = options
  const nodeCell = ({ kind: _, ...node }: Member) => ({ format: 1, ...node, state: 'ready', machine: node.node })
  const before = new Map([
    ...records.map((record) => [volumeKey(record.id), formatVolumeRecord(record)] as const),
    [groupKey(id, group), formatGroupRecord(first)],
    ...members.map((each) => [nodeKey(each.node), JSON.stringify(nodeCell(each))] as const),
    ...more,
  ])
  const hosts = [...copies.map(({ incarnation }) => incarnation), ...wiped].map((name) => {
    const own = copies.filter(({ incarnation }) => incarnation === name)
    return [name, { disks: wiped.includes(name) ? [] : [name], copies: own }] as const
  })
  const { cells, notes } = updateCells(before, new Map(hosts), isForced)
  return {
    notes,
    volume: (volume: VolumeId = id) => parseVolumeRecord(cells.get(volumeKey(volume))!),
    has: (volume: VolumeId) => cells.has(volumeKey(volume)),
    config: (index = 0, volume = id): GroupConfig => parseGroupRecord(cells.get(groupKey(volume, groupIndex(index)))!),
    nodes: [...cells].flatMap(([key, value]) => (key.startsWith('node/') ? parseNodeRecord(value) : [])),
  }
}

describe('a restore of earlier records', () => {
  it('keeps a volume that has not changed', () => assert.deepEqual(restore(copiesOf(backedUp)).volume(), backedUp))

  it('takes later openings from the nodes, also one that was interrupted', () => {
    const present = { ...backedUp, epoch: 4, truncations: [1, 2, 3].map(opening) }
    assert.deepEqual(restore([...copiesOf(present).slice(0, 3), ...copiesOf(backedUp).slice(3)]).volume(), present)
  })

  it('offers no history that was collected', () => {
    const pins = [100, 200].map((at) => ({ id: `${at}`, kind: 'pin' as const, lsn: lsn(at) }))
    const present = { ...backedUp, cutoff: lsn(900), pins: pins.slice(1) }
    assert.deepEqual(restore(copiesOf(present), { records: [{ ...backedUp, pins }] }).volume(), present)
  })

  it('needs a write quorum of intact copies, or a read quorum if forced', () => {
    const some = (count: number) => copiesOf(backedUp).slice(0, count)
    restore(some(4))
    assert.throws(() => restore(some(3)), /too few copies.*--force/)
    restore(some(3), { isForced: true })
    assert.throws(() => restore(some(2), { isForced: true }), /too few copies/)
    assert.throws(() => restore(copiesOf(backedUp, { suspect: true })), /too few copies/)
  })
})

describe('a restore after protection groups have changed', () => {
  const moving = beginChange(first, new Map(['1', '2'].map((n) => [nodeId(`b${n}`), memberOf(`b1${n}`)])))
  const moved = endChange(moving, 'forward')

  it('takes the latest members and their nodes from the disks, and drops deleted nodes', () => {
    const left = copiesOf(backedUp).filter(({ incarnation }) => incarnation === 'b2')
    const { config, nodes } = restore([...left, ...copiesOf(backedUp, {}, [moved])], { wiped: ['b1'] })
    assert.deepEqual(config(), moved)
    assert.deepEqual(nodes.map(({ machine }) => machine).sort(), ['a1', 'a2', 'b11', 'b12', 'b2', 'c1', 'c2'])
  })

  it('continues a move, unless it may have ended on hosts that do not answer', () => {
    const on = (nodes: string) =>
      copiesOf(backedUp, {}, [moving]).filter(({ incarnation }) => nodes.split(' ').includes(incarnation))
    assert.deepEqual(restore(on('a1 a2 c1 c2')).config(), moving)
    assert.throws(() => restore(on('a1 a2 b1 b2')), /too few copies/)
  })

  it('adds a new group, which is active only if a write quorum may have it', () => {
    const second = newGroup(groupIndex(1), members)
    const grown = copiesOf(backedUp, {}, [first, second])
    const { volume, config } = restore(grown)
    assert.deepEqual([volume().groups.get(second.group), volume().geometryEpoch, config(1)], ['active', 2, second])
    const begun = restore([...grown.slice(0, 2), ...copiesOf(backedUp).slice(2)])
    assert.equal(begun.volume().groups.get(second.group), 'creating')
    assert.throws(() => restore([...grown.slice(0, 2), ...copiesOf(backedUp).slice(2, 4)]), /too few copies/)
  })
})

describe('a restore after volumes have changed', () => {
  function forced(copies: readonly StoredCopy[], refusal: RegExp, options: Options = {}) {
    assert.throws(() => restore(copies, options), refusal)
    const result = restore(copies, { ...options, isForced: true })
    assert.match(result.notes.join(), refusal)
    return result
  }

  it('keeps a new volume, and a new clone with its source', () => {
    const created = { ...backedUp, id: other, placement: other, orderKey: 'key', keyId: 'id' }
    const alone = forced([...copiesOf(backedUp), ...copiesOf(created)], /was created since/)
    assert.deepEqual([alone.volume(other), alone.config(0, other)], [created, first])
    const { volume } = forced([...copiesOf(clone, { inherits: true }), ...copiesOf(backedUp)], /was created since/)
    assert.deepEqual([volume(), volume(other)], [withClone, clone])
  })

  it('records no clone whose source is unknown, unless it has its own copy', () => {
    const orphan = { ...clone, parent: { volume: volumeId(9), lsn: clone.base } }
    const withSegments = (inherits: boolean) =>
      forced([...copiesOf(backedUp), ...copiesOf(orphan, { inherits })], /was created since/)
    assert(!withSegments(true).has(other))
    assert.deepEqual(withSegments(false).volume(other), { ...clone, parent: null, placement: other })
  })

  it('detaches the clone of a source that was deleted, or has given up its history', () => {
    const records = [withClone, clone]
    const deleted = forced(copiesOf(clone), /was deleted since/, { records })
    assert.deepEqual([deleted.volume().stage, deleted.volume(other).parent], ['deleting', null])
    const collected = copiesOf({ ...backedUp, cutoff: lsn(900) })
    assert.equal(forced([...collected, ...copiesOf(clone)], /was detached/, { records }).volume(other).parent, null)
  })

  it('completes the deletion of a clone', () => {
    const { volume } = forced(copiesOf(withClone), /was deleted since/, { records: [withClone, clone] })
    assert.deepEqual([volume(), volume(other).stage], [backedUp, 'deleting'])
  })

  it('does not take missing disks for a deletion', () => {
    const wiped = members.map(({ node }) => node)
    assert.throws(() => restore([], { wiped, isForced: true }), /too few copies/)
  })

  it('does not silently repeat the copying of a snapshot', () => {
    forced(copiesOf(backedUp), /being restored from a backup store/, { more: [[restoreKey(id), '{}']] })
  })
})
