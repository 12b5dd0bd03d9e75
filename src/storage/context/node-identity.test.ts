import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomOf } from '../../../test/support/storage/crash-disk.ts'
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts'
import { VolumeError } from '../../protocol/errors.ts'
import { nodeId } from '../../protocol/lsn.ts'
import { loadIdentity, type NodeIdentity } from './node-identity.ts'
import type { NodeDependencies } from './node-port.ts'

const hasCode = (code: string) => (error: unknown) => error instanceof VolumeError && error.code === code
const random = randomOf(1)
const load = (disk: MemoryDisk, name = 'a1'): NodeIdentity =>
  loadIdentity({ random } as NodeDependencies, disk, { node: nodeId(name), zone: 'a', address: 'a1:1' })

describe('the identity of a node', () => {
  it('is created on an empty disk with 128 random bits, and never changes', () => {
    const disk = new MemoryDisk()
    const first = load(disk)
    assert.deepEqual([first.node, first.zone], ['a1', 'a'])
    assert.match(first.incarnation, /^[0-9a-f]{32}$/)
    assert.deepEqual(load(disk), first)
    assert.notEqual(load(new MemoryDisk()).incarnation, first.incarnation)
  })

  it('belongs to the disk, which another node cannot use', () => {
    const disk = new MemoryDisk()
    const first = load(disk)
    assert.throws(() => load(disk, 'a2'), hasCode('BadRequest'))
    assert.deepEqual(load(disk), first)
  })

  it('is not created again if it is lost', () => {
    const disk = new MemoryDisk()
    const first = load(disk)
    const [one = '', two = ''] = disk.paths()
    disk.flip(one, 40)
    assert.deepEqual(load(disk), first, 'one copy is enough')
    for (const path of [one, two]) disk.flip(path, 40)
    assert.throws(() => load(disk), hasCode('Corrupt'))
  })
})
