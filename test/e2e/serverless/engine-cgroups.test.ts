// e2e: always
/** Limits an engine to its instance class with cgroups (version 2), if the machine permits it. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { tmpdir, totalmem } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { PostgresServer } from '../../../src/engine/postgres/process/postgres-server.ts'
import { EngineCgroups, removeCgroup } from '../../../src/host/machine/engine-cgroups.ts'
import { instanceClass } from '../../../src/instance/resources/instance-classes.ts'
import { processesIn } from '../../../src/system/process/processes.ts'
import { PostgresInstance } from '../../support/engines/postgres-instance.ts'
import { whenWeEnd } from '../../support/harness/child-processes.ts'
import { until } from '../../support/harness/waiting.ts'

const CLASS = 'db.t4g.micro'
const { vcpus = 0, memoryBytes = 0 } = instanceClass(CLASS) ?? {}

const said: string[] = []
const folder = join(tmpdir(), `limited-${process.pid}`)
// With more CPUs than the class, as there would be no limit otherwise.
const machine = { vcpus: vcpus + 1, memoryBytes: totalmem() }
const group = new EngineCgroups((line) => said.push(line), machine).create(folder, CLASS, 0) ?? ''

/** Whether this machine supports the limits of the class, determined without the code under test. */
function hostHasCgroups(): boolean {
  const mount = '/sys/fs/cgroup'
  const probe = join(mount, `borealis-probe-${process.pid}`)
  try {
    const controllers = readFileSync(join(mount, 'cgroup.controllers'), 'utf8').trim().split(' ')
    mkdirSync(probe)
    rmdirSync(probe)
    return ['cpu', 'memory'].every((each) => controllers.includes(each)) && totalmem() > memoryBytes
  } catch {
    return false
  }
}
if (group === '' && hostHasCgroups()) throw new Error(`an engine could be limited here, but is not: ${said[0]}`)
const whyNot = group === '' && (said[0] ?? 'the machine is not larger than the smallest class')
const read = (file: string): string => readFileSync(join(group, file), 'utf8').trim()

describe('an engine with an instance class', { skip: whyNot }, () => {
  let instance: PostgresInstance
  let engine: PostgresServer

  before(async () => {
    instance = await PostgresInstance.empty('limited')
    await instance.create()
    engine = new PostgresServer({ ...instance.place, cgroup: group })
    whenWeEnd(() => void engine.kill().catch(() => {}))
    await engine.start(instance.configuration)
  })
  after(async () => {
    await engine.kill()
    await instance.remove()
  })

  it('has a cgroup with exactly its processes', () => {
    const engineIds = processesIn(instance.place.dataDirectory)
    const inGroup = new Set(read('cgroup.procs').split('\n').map(Number))
    assert.ok(engineIds.length > 1)
    assert.deepEqual(
      engineIds.filter((pid) => !inGroup.has(pid)),
      [],
    )
    assert.equal(inGroup.has(process.pid), false)
  })

  it('can use only the CPUs of its class', async (t) => {
    const limit = read('cpu.max')
    const [quotaUs = 0, periodUs = 0] = limit.split(' ').map(Number)
    assert.equal(quotaUs / periodUs, vcpus)
    // A small machine cannot exceed the class, but any machine can exceed half a CPU.
    writeFileSync(join(group, 'cpu.max'), `${periodUs / 2} ${periodUs}`)
    t.after(() => writeFileSync(join(group, 'cpu.max'), limit))
    const sessions = await Promise.all(Array.from({ length: vcpus + 2 }, () => instance.superuser()))
    const usedUs = (): number => Number(/usage_usec (\d+)/.exec(read('cpu.stat'))?.[1])
    for (const session of sessions) await session.query("SET statement_timeout = '4s'")
    const endless = 'SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b'
    const busy = sessions.map((session) => assert.rejects(session.query(endless), /statement timeout/))
    const [beforeUs, startedMs] = [usedUs(), performance.now()]
    await new Promise((resolve) => setTimeout(resolve, 2000))
    const processors = (usedUs() - beforeUs) / 1000 / (performance.now() - startedMs)
    await Promise.all(busy)
    await Promise.all(sessions.map((session) => session.end()))
    console.log(`${processors.toFixed(2)} processors`)
    // Usage above the limit is subtracted from the next period.
    assert.ok(processors > 0 && processors < 0.5 * 1.1, `${processors}`)
  })

  it('ends with a clear reason if it exceeds the memory of its class, and can be restarted', async () => {
    const session = await instance.superuser()
    // A single value is limited to 1 GB, including its header.
    const value = `repeat('x', ${Math.floor(memoryBytes * 0.6)})`
    await assert.rejects(session.query(`SELECT length(a) + length(b) FROM (SELECT ${value} a, ${value} b OFFSET 0) v`))
    const state = await until('the end of the engine', () => engine.state.name === 'failed' && engine.state)
    assert.match(state.reason, /terminated by signal 9/)
    await engine.start(instance.configuration)
  })

  it('leaves nothing behind', async () => {
    await engine.stop('fast', 10_000)
    removeCgroup(folder)
    assert.equal(existsSync(group), false)
  })
})
