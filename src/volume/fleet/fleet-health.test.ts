/** The cost of `FleetHealth` in a large region. `test/integration/storage/membership.test.ts` tests its repairs. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { IdleFleet } from '../../../test/support/fakes/idle-fleet.ts'
import { MemoryRegistry } from '../../../test/support/fakes/memory-registry.ts'
import { WorkByTurn } from '../../../test/support/harness/work-by-turn.ts'
import { volumeId } from '../../protocol/lsn.ts'
import { FleetHealth } from './fleet-health.ts'

const VOLUMES = 1000

class CountingRegistry extends MemoryRegistry {
  /** Requests, and the keys and cells in their answers. */
  readonly reads = new WorkByTurn()

  override get(key: string) {
    this.reads.add()
    return super.get(key)
  }

  override async list(prefix: string) {
    const keys = await super.list(prefix)
    this.reads.add(1 + keys.length)
    return keys
  }

  override async changes(prefix: string, after: number) {
    const changes = await super.changes(prefix, after)
    this.reads.add(1 + changes.cells.length)
    return changes
  }
}

async function largeFleet() {
  const registry = new CountingRegistry()
  const fleet = await IdleFleet.create(registry, VOLUMES)
  const health = new FleetHealth(fleet.dependencies, fleet.membership)
  const { reads } = registry
  const heal = () => reads.during(() => health.heal())
  await heal()
  return { fleet, reads, heal }
}

describe('the health check of 1,000 volumes', () => {
  it('reads each record once at first, in many turns of the event loop', async () => {
    const { reads } = await largeFleet()
    assert.ok(reads.total > 2 * VOLUMES && reads.total < 2.1 * VOLUMES, `${reads.total} in all`)
    assert.ok(reads.most < 400, `${reads.most} in one turn`)
  })

  it('reads no record when nothing has changed', async () => {
    const { fleet, reads, heal } = await largeFleet()
    assert.equal((await heal()).nodes.length, 6)
    assert.ok(reads.total < 10, `${reads.total} in all`)
    assert.deepEqual(fleet.configured, [])
  })

  it('configures a member without reading other volumes', async () => {
    const { fleet, reads, heal } = await largeFleet()
    fleet.reported.get('b1')?.delete(volumeId(500))
    await heal()
    assert.deepEqual(fleet.configured, [['b1', 500]])
    assert.ok(reads.total < 20, `${reads.total} in all`)
  })

  it('lets the event loop turn while it finds no replacement for a lost node', async () => {
    const { fleet, reads, heal } = await largeFleet()
    fleet.reported.delete('c2')
    fleet.nowMs += 60_000
    assert.equal((await heal()).failures.length, VOLUMES)
    assert.ok(reads.most < 20, `${reads.most} in one turn`)
  })
})
