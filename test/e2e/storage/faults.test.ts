// e2e: always, alone
/**
 * Injects faults into real nodes under a real engine. They end by themselves, and no acknowledged change may be lost or
 * wrong. Also tests faults that are requested with SQL.
 */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { volumeName } from '../../../src/protocol/lsn.ts'
import type { NodeFault } from '../../../src/storage/zone/node-faults.ts'
import { askZone } from '../../../src/storage/zone/real-zone-client.ts'
import { checkVolume } from '../../../src/volume/reading/volume-check.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'
import { InstanceProcess, newSecrets } from '../../support/region/instance-process.ts'
import { ProcessFleet } from '../../support/storage/process-fleet.ts'

const skip = whyNoMount() ?? false

const ROWS_PER_INSERT = 20

describe('injected faults', { skip }, () => {
  let fleet: ProcessFleet
  let writer: InstanceProcess
  let reader: InstanceProcess
  let volume: Awaited<ReturnType<ReturnType<ProcessFleet['client']>['volumes']['create']>>
  /** Inserts that were acknowledged. */
  let acknowledged = 0
  let isLoading = true
  let load: Promise<void> = Promise.resolve()
  /** Restarts processes that were killed by a fault, like a region does. */
  let care: NodeJS.Timeout | undefined

  before(async () => {
    fleet = await ProcessFleet.start('zones', {})
    volume = await fleet.client().volumes.create()
    const place = { fleet, volume: volumeName(volume), version: '17' }
    const secrets = newSecrets()
    writer = new InstanceProcess(place, 'one', secrets)
    reader = new InstanceProcess(place, 'two', secrets)
    await writer.start({ role: 'writer' })
    await writer.available()
    await writer.query('CREATE TABLE kept (n int, text text)')
    load = insertAll()
    load.catch(() => {})
    care = setInterval(() => {
      for (const nodeProcess of fleet.processes) if (!nodeProcess.isUp) void nodeProcess.start().catch(() => {})
    }, 50)
  })

  after(async () => {
    isLoading = false
    clearInterval(care)
    await reader?.remove()
    await writer?.remove()
    await fleet?.stop()
  })

  async function insertAll(): Promise<void> {
    const client = await writer.connect()
    while (isLoading) {
      await client.query(
        `INSERT INTO kept SELECT $1::int, repeat('x', 500) FROM generate_series(1, ${ROWS_PER_INSERT})`,
        [acknowledged],
      )
      acknowledged++
    }
    await client.end()
  }

  const inserted = async (count: number): Promise<void> => {
    const wanted = acknowledged + count
    await until(`${count} inserts are acknowledged`, () => acknowledged >= wanted, 60_000)
  }
  type Timed<F> = F extends NodeFault ? Omit<F, 'untilMs'> : never
  const inject = (node: string, fault: Timed<NodeFault>, forMs: number) =>
    askZone(fleet.processOf(node).control, {
      do: 'fault',
      node,
      fault: { ...fault, untilMs: Date.now() + forMs } as NodeFault,
    })
  const faultsOf = async (node: string) =>
    (await askZone(fleet.processOf(node).control)).faults.filter((fault) => fault.node === node)
  /** Resolves when the fault has ended, even if the process was restarted meanwhile. */
  const over = (node: string) =>
    until(
      `${node} has no fault any more`,
      async () => (await faultsOf(node).catch(() => ['down'])).length === 0,
      60_000,
    )

  /** The response time of a node. Its thread waits for the disk, which the load keeps busy. */
  async function answerMs(node: string): Promise<number> {
    const startedMs = performance.now()
    const { client } = fleet.client().dependencies
    // The call times out long before the longest fault ends.
    await until(`${node} answers`, () => client.call(fleet.addressOf(node), 'status', {}).catch(() => undefined))
    return performance.now() - startedMs
  }

  it('slow down a disk, while other nodes continue', async () => {
    const { faults } = await inject('a1', { kind: 'slow-disk', percent: 100, msMin: 300, msMax: 400 }, 3000)
    assert.deepEqual(
      faults.map(({ node, kind }) => [node, kind]),
      [['a1', 'slow-disk']],
    )
    await until('a1 waits for its disk', async () => (await answerMs('a1')) >= 250, 3000)
    await inserted(20)
    await over('a1')
  })

  it('disconnect a node, which catches up later', async () => {
    const cutMs = 1500
    const { faults } = await inject('c1', { kind: 'cut' }, cutMs)
    // A call that arrives just after the fault was injected may still be answered, so try again.
    const disconnected = until('c1 does not answer', async () => (await answerMs('c1')) > cutMs / 2, 2 * cutMs)
    assert.deepEqual(
      faults.map(({ node, kind }) => [node, kind]),
      [['c1', 'cut']],
    )
    await inserted(20)
    await over('c1')
    await disconnected
  })

  it('make a disk fail, which ends its node; the fault remains after the restart until its time is over', async () => {
    const { pid } = fleet.processOf('b1')
    await inject('b1', { kind: 'failing-disk', percent: 30 }, 2500)
    await until(
      'the process of b1 has ended',
      () => !fleet.processOf('b1').isUp || fleet.processOf('b1').pid !== pid,
      30_000,
    )
    await inserted(10)
    await over('b1')
    await until('b1 runs', () => fleet.processOf('b1').isUp, 60_000)
    assert.match(fleet.processOf('b1').stderr, /injected disk failure/)
  })

  it('crash a node', async () => {
    const { pid } = fleet.processOf('c2')
    await askZone(fleet.processOf('c2').control, { do: 'crash', node: 'c2' })
    await until(
      'another process of c2 runs',
      () => fleet.processOf('c2').isUp && fleet.processOf('c2').pid !== pid,
      30_000,
    )
    await inserted(5)
  })

  it('can be ended early', async () => {
    await until('all processes are running', () => fleet.processes.every(({ isUp }) => isUp), 30_000)
    await inject('a2', { kind: 'cut' }, 3_600_000)
    const { control } = fleet.processOf('a2')
    assert.deepEqual((await askZone(control, { do: 'heal', node: null })).faults, [])
  })

  it('can be requested with SQL, which returns the answer of the region', async () => {
    await until('the functions exist', () => writer.query('SELECT aurora_version()').catch(() => undefined))
    const asked = writer.query('SELECT aurora_inject_disk_failure(50, 2, true, 10)')
    asked.catch(() => {})
    const { requests } = await writer.until('sending the request', ({ requests }) => requests.length > 0)
    const [request] = requests
    assert.ok(request !== undefined && 'fault' in request)
    assert.deepEqual(request.fault, { kind: 'disk-failure', percent: 50, index: 2, seconds: 10 })
    writer.ask({ do: 'taken', id: request.id, problem: 'not permitted' })
    await assert.rejects(asked, /not permitted/)
    assert.deepEqual((await writer.until('answered', ({ requests }) => requests.length === 0)).requests, [])
  })

  it('pause the replication of a reader for a time', async () => {
    await reader.start({ role: 'reader', primary: writer.address })
    await reader.until('streaming', ({ streaming }) => streaming === true)
    const shown = async () => Number((await reader.query('SELECT max(n) AS n FROM kept'))[0]?.n)
    reader.ask({ do: 'stall', percent: 100, seconds: 3 })
    const replayState = async () => (await reader.query('SELECT pg_get_wal_replay_pause_state() AS state'))[0]?.state
    await until('replay is paused', async () => (await replayState()) === 'paused')
    const first = await shown()
    await inserted(10)
    assert.equal(await replayState(), 'paused')
    assert.equal(await shown(), first)
    await until('the reader catches up', async () => (await shown()) >= first + 10, 60_000)
  })

  it('crash a reader that requests it with SQL', async () => {
    const { enginePid } = await reader.available()
    await assert.rejects(reader.query(`SELECT aurora_inject_crash('instance')`))
    await reader.until('available again', (report) => report.state === 'available' && report.enginePid !== enginePid)
  })

  it('do not damage data: all acknowledged rows exist, and all copies are the same', async () => {
    isLoading = false
    await load
    const [row] = await writer.query('SELECT count(*)::int AS rows, count(DISTINCT n)::int AS inserts FROM kept')
    assert.deepEqual(row, { rows: acknowledged * ROWS_PER_INSERT, inserts: acknowledged })
    const { dependencies: context } = fleet.client()
    const report = await until(
      'all copies are the same',
      async () => {
        const found = await checkVolume(context, volume)
        return found.missing.length === 0 ? found : undefined
      },
      60_000,
    )
    assert.deepEqual(report.differences, [])
    assert.equal(report.copies, 3)
    assert.ok(report.blocks > 1000, `${report.blocks} blocks`)
  })

  it('crash the engine, which restarts, or the file server, which ends the instance', async () => {
    const { enginePid } = await writer.available()
    await assert.rejects(writer.query(`SELECT aurora_inject_crash('instance')`))
    await writer.until('available again', (report) => report.state === 'available' && report.enginePid !== enginePid)
    assert.equal((await writer.query('SELECT count(DISTINCT n)::int AS inserts FROM kept'))[0]?.inserts, acknowledged)
    const ended = writer.ended()
    await assert.rejects(writer.query(`SELECT aurora_inject_crash('dispatcher')`))
    assert.equal(await ended, 1)
  })
})
