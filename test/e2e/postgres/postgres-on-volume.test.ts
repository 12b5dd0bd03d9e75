// e2e: if-time
/**
 * PostgreSQL on the volume, started with the command line, while parts of the region are killed. All acknowledged
 * transactions must exist afterwards.
 */

import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { parseVolumeName } from '../../../src/protocol/lsn.ts'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { childrenOf, isAlive, signal, statusOf, titleOf } from '../../../src/system/process/processes.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'
import type { Ledger } from '../../robustness/ledger.ts'
import { freezeRecovery } from '../../support/engines/frozen-recovery.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { createLedger } from '../../support/load/demo-ledger.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const skip = whyNoMount() ?? false

/** Small sizes, so that nodes flush, merge and recycle during the test. A log file must hold a write of 1 MiB. */
const NODE_SETTINGS = ['logFileBytes=4194304', 'logRetainBytes=8388608', 'flushBytes=1048576', 'layerBytes=4194304']

describe('PostgreSQL on the volume', { skip }, () => {
  let home: RegionHome
  let ledger: Ledger
  const startInserts = (clients: number): void => {
    ledger.errors.length = 0
    ledger.run(clients)
  }

  before(async () => {
    home = await RegionHome.make(['--memory-mib', '128', ...NODE_SETTINGS.flatMap((setting) => ['--set', setting])])
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
  })

  async function checkVolume(): Promise<void> {
    const output = await home.succeeds('volume', 'check', 'demo')
    assert.match(output, /^\d+ files: 0 problems\n\d+ blocks in [3-9]\d* copies at LSN \d+: 0 differences\n$/)
  }

  const available = () =>
    until('the writer is available', async () => {
      const writer = await home.writer()
      return writer.state === 'available' && writer
    })

  it('is started with one command, and accepts connections over TLS', async () => {
    const startedMs = performance.now()
    const output = await home.up()
    const client = await home.connect()
    const { rows } = await client.query('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()')
    console.log(`from an empty home to the first query: ${Math.round(performance.now() - startedMs)} ms`)
    assert.deepEqual(rows, [{ ssl: true }])
    assert.match(output, /cluster demo, PostgreSQL 17\.\d+, available/)
    await client.end()
    ledger = await createLedger(home, { endsAtError: true })
  })

  it('has a status with all documented fields', async () => {
    const { status: code, output } = await home.borealis('status', '--json')
    assert.equal(code, 0, output)
    const { api, clusters, instances, storageNodes, endpoints } = JSON.parse(output) as RegionStatus
    assert.match(api ?? '', /^127\.0\.0\.1:\d+$/)
    assert.deepEqual(
      clusters.map(({ name, engine, status, volume }) => [name, engine, status, typeof volume.vdl]),
      [['demo', 'postgres', 'available', 'number']],
    )
    assert.deepEqual(
      instances.map(({ name, cluster, role, lagMs }) => [name, cluster, role, lagMs]),
      [['demo-1', 'demo', 'writer', 0]],
    )
    assert.deepEqual(
      storageNodes.map(({ id, zone, state }) => `${id} ${zone} ${state}`),
      ['a1 a running', 'a2 a running', 'b1 b running', 'b2 b running', 'c1 c running', 'c2 c running'],
    )
    assert.deepEqual(
      endpoints.map(({ type }) => type),
      ['writer', 'reader', 'instance'],
    )
  })

  it('continues while a zone is down, which restarts by itself', async () => {
    startInserts(4)
    await ledger.commits(50)
    const killed = await home.zonePid('b')
    process.kill(killed, 'SIGKILL')
    await ledger.commits(200)
    await until('the zone has restarted', async () => {
      const nodes = (await home.status()).storageNodes.filter(({ zone }) => zone === 'b')
      return nodes.every(({ state, pid }) => state === 'running' && pid !== killed)
    })
    await ledger.stop()
    console.log(`longest pause of commits while a zone was killed: ${Math.round(ledger.longestGapMs)} ms`)
    assert.deepEqual(ledger.errors, [])
    await ledger.check()
  })

  it('waits while two zones are frozen, and reports it', async () => {
    startInserts(2)
    await ledger.commits(50)
    const superuser = await home.superuser()
    const frozen = [await home.zonePid('a'), await home.zonePid('c')]
    for (const pid of frozen) process.kill(pid, 'SIGSTOP')
    let slot: Promise<unknown> | undefined
    try {
      await until('the storage is waiting', async () => (await home.status()).clusters[0]?.storage === 'waiting')
      const before = ledger.acknowledged.size
      // No WAL is flushed afterwards, so durability depends on the `fsync` alone.
      slot = superuser.query("SELECT pg_create_physical_replication_slot('waits')")
      assert.equal(await Promise.race([slot, pause(300)]), undefined)
      assert.equal(ledger.acknowledged.size, before)
    } finally {
      for (const pid of frozen) process.kill(pid, 'SIGCONT')
    }
    await slot
    await superuser.query("SELECT pg_drop_replication_slot('waits')")
    await superuser.end()
    await ledger.commits(50)
    await ledger.stop()
    assert.deepEqual(ledger.errors, [])
    assert.equal((await home.writer()).state, 'available')
  })

  it('keeps all acknowledged rows when instance and engine are killed under load', async () => {
    for (let round = 0; round < 3; round++) {
      startInserts(4)
      await ledger.commits(100)
      const { pid, enginePid } = await home.writer()
      assert(pid !== null && enginePid !== null)
      // Kills both, only the instance, and only the engine, which the instance restarts.
      if (round !== 2) process.kill(pid, 'SIGKILL')
      // The engine may already have ended with its instance.
      if (round !== 1) signal(enginePid, 'SIGKILL')
      await ledger.stop()
      const startedMs = performance.now()
      await until('another engine runs', async () => {
        const writer = await home.writer()
        return writer.state === 'available' && writer.enginePid !== enginePid
      })
      console.log(`available ${Math.round(performance.now() - startedMs)} ms after the connections had ended`)
      await ledger.check()
    }
    await checkVolume()
  })

  it('keeps acknowledged replication slots when its file server is killed immediately afterwards', async () => {
    const slots: string[] = []
    for (let round = 0; round < 3; round++) {
      const client = await home.superuser()
      client.on('error', () => {})
      const { serverPid, enginePid } = await home.writer()
      assert(serverPid !== null)
      slots.push(`slot_${round}`)
      await client.query(`SELECT pg_create_physical_replication_slot('slot_${round}')`)
      process.kill(serverPid, 'SIGKILL')
      await until('another engine runs', async () => {
        const writer = await home.writer()
        return writer.state === 'available' && writer.enginePid !== enginePid
      })
    }
    const client = await home.superuser()
    const { rows } = await client.query('SELECT slot_name FROM pg_replication_slots ORDER BY slot_name')
    await client.query('SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots')
    await client.end()
    assert.deepEqual(
      rows.map(({ slot_name: name }) => name),
      slots,
    )
  })

  it('leaves no process of a recovering engine when the instance is killed', async () => {
    const { pid, enginePid } = await home.writer()
    assert(pid !== null && enginePid !== null)
    process.kill(enginePid, 'SIGKILL')
    const next = () => childrenOf(pid).find((child) => child !== enginePid && /postgres -D/.test(titleOf(child)))
    const recovery = await freezeRecovery(next)
    const engine = next()
    assert(engine !== undefined)
    await until('the postmaster is frozen', () => statusOf(engine)?.[0] === 'T')
    process.kill(pid, 'SIGKILL')
    await until('both processes have ended', () => !isAlive(engine) && !isAlive(recovery.pid))
    await available()
    await ledger.check()
  })

  it('is fenced when another process opens its volume', async () => {
    const { clusters, instances } = await home.status()
    const volume = parseVolumeName(clusters[0]?.volume.id ?? '')
    assert(volume !== undefined)
    const registry = SqliteRegistry.open(`${home.root}/region/registry.sqlite`)
    const fleet = openFleet(registry)
    startInserts(1)
    try {
      await ledger.commits(1)
      await fleet.volumes.open(volume)
      const { reason } = await until('the instance is fenced', async () => {
        const writer = await home.writer()
        return writer.state === 'fenced' && writer
      })
      await ledger.stop()
      assert.throws(() => process.kill(instances[0]?.enginePid ?? 0, 0), { code: 'ESRCH' })
      assert.equal(home.mounts, 0)
      assert.match(reason ?? '', /another instance opened its volume/)
    } finally {
      fleet.close()
      registry.close()
    }
  })

  it('opens its volume again after a while', async () => {
    await available()
    await ledger.check()
  })

  it('has its data again after the region was stopped and started', async () => {
    await home.down()
    assert.deepEqual([home.processes(), home.mounts], [[], 0])
    const startedMs = performance.now()
    await home.up()
    console.log(`up again after ${Math.round(performance.now() - startedMs)} ms`)
    await ledger.check()
  })

  it('restarts after all processes were killed at once', async () => {
    const { pid, agentPid, instances, storageNodes } = await home.status()
    const all = [pid, agentPid, ...instances.map((each) => each.pid), ...storageNodes.map((each) => each.pid)]
    for (const each of new Set(all)) process.kill(each ?? 0, 'SIGKILL')
    await home.up()
    await available()
    await ledger.check()
    await checkVolume()
    await home.down()
    assert.deepEqual([home.processes(), home.mounts], [[], 0])
  })
})
