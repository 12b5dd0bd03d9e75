import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { nodeId } from '../../protocol/lsn.ts'
import { registerNode } from '../../volume/records/fleet-nodes.ts'
import { chooseCopies } from './copies.ts'

const NODE = { node: nodeId('a1'), incarnation: 'disk', zone: 'a', address: 'a1', state: 'ready' } as const

describe('the number of copies of a region', () => {
  it('is six, or what the first start asks for, and is kept in the home', async () => {
    assert.equal(await chooseCopies(new MemoryRegistry(), undefined), 6)
    const registry = new MemoryRegistry()
    assert.equal(await chooseCopies(registry, 1), 1)
    assert.equal(await chooseCopies(registry, undefined), 1)
    await registerNode(registry, NODE)
    assert.equal(await chooseCopies(registry, 1), 1)
    assert.equal(await chooseCopies(registry, 3), 1, 'a home with data changes while it runs')
  })

  it('is six in homes of earlier versions', async () => {
    const registry = new MemoryRegistry()
    await registerNode(registry, NODE)
    assert.equal(await chooseCopies(registry, undefined), 6)
  })
})
