// e2e: if-time, alone
/** A cluster pauses and resumes in a region with three hosts (docs/use/pausing.md). */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { HostsRegion, type RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, writerOf } from '../../support/hosts/loaded-hosts.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'

const LIMITS = { connectMsMax: 60_000, answerMsMax: 60_000 }
const ROWS = 'SELECT id FROM entries ORDER BY id'

describe('a cluster with a minimum of 0 ACU on several hosts', { skip: await hostsProblem() }, () => {
  let region: HostsRegion
  let sessions: WriterSessions
  let [own, other] = [] as unknown as readonly [RegionHost, RegionHost]

  const pause = () => eventually('it pauses', () => other.borealis('cluster', 'pause', 'demo'))
  const isRunning = (status: RegionStatus): boolean => status.clusters[0]?.status === 'available'

  before(async () => {
    region = await HostsRegion.create(3)
    await region.host(1).up('--no-demo')
    await region.grow()
    await region.host(1).borealis('cluster', 'create', 'demo', '--min-capacity', '0')
    own = region.host(writerOf(await region.host(1).statusWhen('it runs', isRunning)).machine)
    other = region.others(own)[0]!
    sessions = await WriterSessions.of(other, LIMITS)
    await eventually('the table', () => sessions.query(other, 'CREATE TABLE IF NOT EXISTS entries AS SELECT 1 AS id'))
  })
  afterEach((t) => {
    if (!t.passed) console.log(region.logs())
  })
  after(() => region?.[Symbol.asyncDispose]())

  it('stays awake for a session from another host, whose address it knows', async () => {
    const session = await sessions.open(other)
    const named = new RegExp(`"postgres" from ${other.machine.address} on demo-1`)
    await assert.rejects(other.borealis('cluster', 'pause', 'demo'), named)
    session.close()
  })

  it('resumes for a client on another host, and sees its address', async () => {
    await pause()
    assert.deepEqual(own.home.processes('/instances/demo-'), [])
    const isSeen = `SELECT (inet_client_addr() = '${other.machine.address}')::int AS id FROM entries`
    assert.deepEqual(await sessions.query(other, isSeen), [1])
  })

  it('continues on another host when its own is lost during a pause', async () => {
    await pause()
    await own.machine.powerOff()
    assert.deepEqual(await eventually('a client connects', () => sessions.query(other, ROWS)), [1])
    await pause()
    assert.deepEqual(await sessions.query(other, ROWS), [1])
  })
})
