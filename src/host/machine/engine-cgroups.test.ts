import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { EngineCgroups, limitsOf } from './engine-cgroups.ts'

const GIB = 2 ** 30
const machine = { vcpus: 8, memoryBytes: 16 * GIB }

describe('limits of an engine', () => {
  it('are the processors and the memory of its class', () => {
    const { cpu = '', memory } = limitsOf('db.r6g.large', GIB, { vcpus: 8, memoryBytes: 64 * GIB })
    const [quota, period] = cpu.split(' ').map(Number)
    assert.equal(quota! / period!, 2)
    assert.equal(memory, `${16 * GIB}`)
  })

  it('are omitted when the machine has no more than the class', () => {
    assert.deepEqual(limitsOf('db.r6g.2xlarge', 8 * GIB, machine), {})
    assert.deepEqual(Object.keys(limitsOf('db.r6g.large', 8 * GIB, machine)), ['cpu'])
    assert.deepEqual(Object.keys(limitsOf('db.t4g.small', GIB, { ...machine, vcpus: 2 })), ['memory'])
  })

  it('allow the memory that the engine is configured to use', () => {
    assert.equal(limitsOf('db.t4g.micro', 4 * GIB, machine).memory, `${4 * GIB}`)
  })

  it('are omitted for an unknown class', () => {
    assert.deepEqual(limitsOf('db.none', GIB, machine), {})
  })
})

describe('the cgroup of an engine', () => {
  /** The files that the kernel has in a group that is delegated, from the mount down to the group of this process. */
  function tree(controllers: string): string {
    const mount = mkdtempSync(join(tmpdir(), 'borealis-cgroups-'))
    const ours = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '/'
    const groups = ours.split('/').map((_, i, names) => join(mount, ...names.slice(0, i + 1)))
    for (const group of new Set([mount, ...groups])) {
      mkdirSync(group, { recursive: true })
      writeFileSync(join(group, 'cgroup.controllers'), `${controllers}\n`)
      writeFileSync(join(group, 'cgroup.subtree_control'), '')
    }
    return mount
  }

  it('has the limits of its class', () => {
    const mount = tree('cpuset cpu io memory pids')
    const said: string[] = []
    const group = new EngineCgroups((line) => said.push(line), machine, mount).create(
      '/home/a/demo-1',
      'db.t4g.micro',
      0,
    )
    assert.deepEqual([group, said], [join(mount, 'borealis', 'home:a:demo-1'), []])
    const read = (name: string) => readFileSync(join(group ?? '', name), 'utf8')
    assert.deepEqual([read('cpu.max'), read('memory.max')], ['20000 10000', `${GIB}`])
    rmSync(mount, { recursive: true })
  })

  it('is not created when the kernel cannot limit a resource; that is reported once', () => {
    const mount = tree('cpuset cpu io pids')
    const said: string[] = []
    const groups = new EngineCgroups((line) => said.push(line), machine, mount)
    for (const name of ['demo-1', 'demo-2']) assert.equal(groups.create(`/home/${name}`, 'db.t4g.micro', 0), undefined)
    assert.equal(said.length, 1)
    assert.match(said[0] ?? '', /no controller for memory/)
    rmSync(mount, { recursive: true })
  })
})
