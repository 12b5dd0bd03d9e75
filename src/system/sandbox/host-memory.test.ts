import assert from 'node:assert/strict'
import { totalmem } from 'node:os'
import { describe, it } from 'node:test'
import { measureMemory } from './host-memory.ts'

const MIB = 1 << 20
const V2 = '30 25 0:26 / /c rw - cgroup2 cgroup2 rw\n'

function measure(memberships: string, mounts: string, groups: Readonly<Record<string, string | number>>) {
  const files = new Map(Object.entries({ '/proc/self/cgroup': memberships, '/proc/self/mountinfo': mounts, ...groups }))
  const { memoryBytes, availableBytes } = measureMemory((path) => `${files.get(path) ?? ''}`)
  return [memoryBytes / MIB, availableBytes / MIB]
}

describe('the memory of a host', () => {
  it("is its container's limit, also in a subgroup without one", () => {
    const groups = {
      '/c/processes/memory.max': 'max\n',
      '/c/memory.max': 64 * MIB,
      '/c/memory.current': 60 * MIB,
      '/c/memory.stat': `file 1\nactive_file ${MIB}\ninactive_file ${2 * MIB}\n`,
    }
    assert.deepEqual(measure('0::/processes\n', V2, groups), [64, 7])
  })

  it('is the lowest limit of a unit and its slice', () => {
    const groups = { '/c/slice/unit/memory.max': 64 * MIB, '/c/slice/memory.high': 32 * MIB }
    assert.deepEqual(measure('0::/slice/unit\n', V2, groups), [32, 32])
  })

  it('is read from version 1 if that has the controller, where a container sees a part of the tree', () => {
    const mounts = `${V2}31 25 0:27 /pods/a /m rw - cgroup cgroup rw,memory\n`
    const groups = { '/m/memory.limit_in_bytes': 48 * MIB, '/m/b/memory.limit_in_bytes': '9223372036854771712\n' }
    assert.deepEqual(measure('4:memory:/pods/a/b\n0::/\n', mounts, groups), [48, 48])
  })

  it("is the machine's without a limit", () => {
    assert.equal(measure('0::/\n', V2, { '/c/memory.max': 'max\n' })[0], totalmem() / MIB)
    assert.equal(measure('', '', {})[0], totalmem() / MIB)
  })
})
