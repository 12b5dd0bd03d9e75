// e2e: always
/**
 * A region with a cluster with readers under constant load. Checks which instance is the writer after each kind of failure,
 * where endpoints lead, that a crash of the region interrupts nothing, and that no acknowledged row is missing at the end.
 */

import assert from 'node:assert/strict'
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { CreateDBClusterEndpointCommand, DeleteDBClusterEndpointCommand, RDSClient } from '@aws-sdk/client-rds'
import pg from 'pg'
import { homeAt } from '../../../src/host/home/home.ts'
import type { InstanceStatus, RegionStatus } from '../../../src/region/status/region-status.ts'
import type { Ledger } from '../../robustness/ledger.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { someOf, TESTS_ALL } from '../../support/harness/cases.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { createLedger } from '../../support/load/demo-ledger.ts'
import { RegionHome } from '../../support/region/region-home.ts'
import { LARGE_PAGES_SETTING, largePagesKib, smallPagesKib, whyNoLargePages } from './large-pages.ts'

const skip = whyNoMount() ?? false

/** The time limit on a busy machine. */
const SETTLED_MS_MAX = 120_000

/** The content of the file in which the region records its processes. */
interface Listed {
  readonly processes: readonly { readonly kind: string; readonly name: string; readonly pid: number }[]
}

describe('a cluster with readers', { skip }, () => {
  let home: RegionHome
  let load: Ledger
  let password: string

  before(async () => {
    home = await RegionHome.make(['--memory-mib', '128', '--readers', '2'])
    await home.up()
    load = await createLedger(home)
    password = (await home.borealis('cluster', 'password', 'demo')).output.trim()
    load.run()
  })
  after(async () => {
    await load?.stop()
    await home?.[Symbol.asyncDispose]()
  })

  const region = () => homeAt(home.root)
  const failover = (to: string) =>
    home.api((rds) => rds.failoverDBCluster({ DBClusterIdentifier: 'demo', TargetDBInstanceIdentifier: to }))
  const deleteInstance = async (name: string): Promise<void> => {
    await home.succeeds('instance', 'delete', name)
  }

  /** Waits until all instances are available and the load continues. */
  async function settled(count = 3): Promise<RegionStatus> {
    const status = await until(
      `${count} instances are available`,
      async () => {
        const now = await home.status().catch(() => undefined)
        const isAvailable = now?.instances.length === count && now.instances.every(({ state }) => state === 'available')
        return isAvailable && now.clusters[0]?.status === 'available' && now
      },
      SETTLED_MS_MAX,
    ).catch(async (error: unknown) => {
      console.log(JSON.stringify(await home.status().catch(() => undefined), undefined, 1), home.logs())
      throw error
    })
    assert.equal(status.instances.filter(({ role }) => role === 'writer').length, 1)
    await load.commits()
    return status
  }

  const instance = async (name: string): Promise<InstanceStatus> => {
    const found = (await home.status()).instances.find((each) => each.name === name)
    assert(found !== undefined, `there is no ${name}`)
    return found
  }
  const readers = async () => (await home.status()).instances.filter(({ role }) => role === 'reader')

  function signal(pid: number | null, name: NodeJS.Signals): void {
    assert(pid !== null)
    process.kill(pid, name)
  }

  /** The process ids of spare instances. */
  const spares = async () => {
    const taken = (await home.status().catch(() => undefined))?.instances.map(({ pid }) => pid) ?? []
    return home.processes('--spare').filter((pid) => !taken.includes(pid))
  }

  const spareReady = () =>
    until('a spare instance is ready', async () => {
      const found = await spares()
      return found.length > 0 && found
    })

  /** How often the new writer was started from a spare instance, which keeps its command line. */
  let taken = 0

  /** Checks that another instance becomes the writer after `damage`, and that the old one returns as a reader. */
  async function failsOver(what: string, damage: (writer: InstanceStatus) => unknown): Promise<void> {
    const old = await home.writer()
    await spareReady()
    const running = (await home.status()).instances.map(({ pid }) => pid)
    load.longestGapMs = 0
    const startedMs = performance.now()
    await damage(old)
    await until(
      'another instance is the writer',
      async () => {
        const now = await home.writer()
        return now.name !== old.name && now.state === 'available'
      },
      SETTLED_MS_MAX,
    )
    const tookMs = performance.now() - startedMs
    const { pid } = await home.writer()
    if (!running.includes(pid) && home.processes('--spare').includes(pid ?? 0)) taken++
    await load.commits()
    console.log(`${what}: new writer after ${Math.round(tookMs)} ms; no insert for ${Math.round(load.longestGapMs)} ms`)
    await settled()
    const now = await instance(old.name)
    assert.equal(now.role, 'reader')
    assert.notEqual(now.pid, old.pid)
  }

  /** Connects over TLS and verifies the certificate for this name. */
  async function connectTo(dnsName: string, address: string | null, port: number): Promise<pg.Client> {
    const client = new pg.Client({
      host: address ?? '',
      port,
      user: 'postgres',
      password,
      database: 'postgres',
      ssl: { ca: readFileSync(join(home.root, 'authority.crt'), 'utf8'), servername: dnsName },
      connectionTimeoutMillis: 10_000,
    })
    client.on('error', () => {})
    await client.connect()
    return client
  }

  /** The name of the instance to which an endpoint leads. */
  async function instanceBehind(endpoint: {
    readonly dnsName: string
    readonly address: string | null
    readonly port: number
  }): Promise<string> {
    const client = await connectTo(endpoint.dnsName, endpoint.address, endpoint.port)
    const { rows } = await client.query('SELECT aurora_db_instance_identifier() AS name')
    await client.end()
    return rows[0].name
  }

  const endpointOf = async (type: string, name = 'demo') =>
    (await home.status()).endpoints.find((each) => each.type === type && each.name === name) ??
    assert.fail(`there is no endpoint ${name} of type ${type}`)

  /** The instances to which several concurrent connections lead. */
  async function membersOf(type: string, name?: string): Promise<string[]> {
    const endpoint = await endpointOf(type, name)
    const found = await Promise.all(Array.from({ length: 6 }, () => instanceBehind(endpoint)))
    return [...new Set(found)].sort()
  }

  it('is created with one command; readers show committed rows, and refuse writes', async () => {
    const { instances } = await settled()
    assert.deepEqual(
      instances.map(({ name, role }) => `${name} ${role}`),
      ['demo-1 writer', 'demo-2 reader', 'demo-3 reader'],
    )
    const { dnsName, address, port } = await endpointOf('instance', 'demo-2')
    const client = await connectTo(dnsName, address, port)
    const writer = await home.connect()
    await writer.query('INSERT INTO ledger VALUES (-1)')
    await until('the reader shows the row', async () => {
      const { rowCount } = await client.query('SELECT FROM ledger WHERE id = -1')
      return rowCount === 1
    })
    await assert.rejects(client.query('INSERT INTO ledger VALUES (-2)'), { code: '25006' })
    await Promise.all([client.end(), writer.end()])
  })

  it('runs parallel joins without /dev/shm, which is small in containers, and leaves no memory when it is killed', async () => {
    const { enginePid } = await home.writer()
    const client = await home.connect()
    const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
    assert.doesNotMatch(readFileSync(`/proc/${rows[0]?.pid}/maps`, 'latin1'), /\/dev\/shm/)
    // The kernel frees this memory with the last process of the namespace.
    assert.notEqual(readlinkSync(`/proc/${enginePid}/ns/ipc`), readlinkSync('/proc/self/ns/ipc'))
    await client.end()
  })

  it('has its shared memory in large pages', { skip: whyNoLargePages() }, async () => {
    await until('there are large pages', async () => largePagesKib((await home.writer()).enginePid) > 0)
  })

  it('soon moves shared memory from small to large pages', { skip: whyNoLargePages() }, async () => {
    const client = await home.connect()
    const { rows } = await client.query('SELECT pg_backend_pid() AS pid')
    await client.query('CREATE TABLE wide (words text)')
    // Like on a machine with fragmented memory, 16 MiB are allocated in small pages. They may already be in large ones here.
    writeFileSync(LARGE_PAGES_SETTING, 'never')
    try {
      await client.query("INSERT INTO wide SELECT repeat('word', 250) FROM generate_series(1, 16000)")
    } finally {
      writeFileSync(LARGE_PAGES_SETTING, 'within_size')
    }
    await until('most of the memory is in large pages', async () => {
      await client.query('SELECT count(*) FROM wide')
      return smallPagesKib(rows[0].pid) < 6_000
    })
    await client.query('DROP TABLE wide')
    await client.end()
  })

  it('can be reached by its endpoint names, which are in the certificates', async () => {
    assert.deepEqual(await membersOf('writer'), ['demo-1'])
    assert.deepEqual(await membersOf('reader'), ['demo-2', 'demo-3'])
    for (const name of ['demo-1', 'demo-2', 'demo-3'])
      assert.equal(await instanceBehind(await endpointOf('instance', name)), name)
    const { address, port } = await endpointOf('reader')
    await assert.rejects(connectTo('demo.example.org', address, port), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' })
  })

  it('can have custom endpoints, created with the API', async () => {
    const { api } = await home.status()
    const text = (await home.borealis('credentials', '--format', 'env')).output
    const given = (name: string) => new RegExp(`^export ${name}=(.*)$`, 'm').exec(text)?.[1] ?? ''
    const credentials = { accessKeyId: given('AWS_ACCESS_KEY_ID'), secretAccessKey: given('AWS_SECRET_ACCESS_KEY') }
    const client = new RDSClient({ endpoint: `http://${api}`, region: 'local-1', credentials })
    const DBClusterEndpointIdentifier = 'reports'
    await client.send(
      new CreateDBClusterEndpointCommand({
        DBClusterIdentifier: 'demo',
        DBClusterEndpointIdentifier,
        EndpointType: 'READER',
        StaticMembers: ['demo-3', 'demo-1'],
      }),
    )
    // Engines get new certificates, which include this name.
    await until('the endpoint can be reached', () => membersOf('custom', 'reports').then(String, () => undefined))
    assert.deepEqual(await membersOf('custom', 'reports'), ['demo-3'])
    await client.send(new DeleteDBClusterEndpointCommand({ DBClusterEndpointIdentifier }))
    client.destroy()
  })

  it('gets certificates of another authority while sessions continue', async () => {
    const certificate = async (...args: readonly string[]): Promise<void> => {
      await home.succeeds('certificate', ...args)
    }
    const authorities = () => readFileSync(join(home.root, 'authority.crt'), 'utf8').match(/-----BEGIN[^-]+-/g) ?? []
    const { dnsName, address, port } = await endpointOf('instance', 'demo-2')
    const held = await connectTo(dnsName, address, port)
    await certificate('create')
    assert.equal(authorities().length, 2)
    assert.notEqual((await home.borealis('certificate', 'delete', 'rds-ca-ecc256-g1')).status, 0)
    await certificate('use', 'rds-ca-ecc256-g2')
    await certificate('delete', 'rds-ca-ecc256-g1')
    assert.equal(authorities().length, 1)
    // Clients only trust the new authority now.
    for (const type of ['reader', 'writer'])
      await until(`the ${type} endpoint has the new certificates`, () => membersOf(type).then(String, () => undefined))
    assert.deepEqual(await membersOf('writer'), ['demo-1'])
    await held.query('SELECT 1')
    await held.end()
  })

  it('keeps its writer when only the engine is killed', async () => {
    const { name, pid, enginePid } = await home.writer()
    signal(enginePid, 'SIGKILL')
    await until('another engine runs', async () => {
      const now = await home.writer()
      return now.state === 'available' && now.enginePid !== enginePid
    })
    const now = await home.writer()
    assert.deepEqual([now.name, now.pid], [name, pid])
    await settled()
  })

  it('has prefetched pages in that recovery', async () => {
    const client = await home.connect()
    const { rows } = await client.query(`SELECT prefetch + hit + skip_rep > 0 AS used,
      current_setting('maintenance_io_concurrency') AS afterwards FROM pg_stat_recovery_prefetch`)
    await client.end()
    assert.deepEqual(rows, [{ used: true, afterwards: '0' }])
  })

  it('has a new writer when the instance is killed', () => failsOver('killed', ({ pid }) => signal(pid, 'SIGKILL')))

  it('has a new writer when the engine is frozen', () =>
    failsOver('engine frozen', ({ enginePid }) => signal(enginePid, 'SIGSTOP')))

  if (TESTS_ALL)
    it('has a new writer when the instance is frozen', () =>
      failsOver('instance frozen', ({ pid }) => signal(pid, 'SIGSTOP')))

  it('fails over to the requested instance', async () => {
    const [, second] = await readers()
    assert(second !== undefined)
    const ask = async (statement: string) => {
      const client = await home.superuser('demo')
      const { rows } = await client.query(statement)
      await client.end()
      return rows
    }
    await ask('CREATE UNLOGGED TABLE unlogged AS SELECT n FROM generate_series(1, 20000) n')
    await failsOver('failover on request', () => failover(second.name))
    assert.equal((await home.writer()).name, second.name)
    // The old writer flushed its pages before the new one started.
    assert.deepEqual(await ask('SELECT count(*)::int, sum(n)::int FROM unlogged'), [
      { count: 20_000, sum: 200_010_000 },
    ])
    await ask('DROP TABLE unlogged')
    const output = await home.succeeds('failover', 'demo')
    assert.match(output, /^ +\d+\.\d s {2}cluster demo: failing-over\n/)
    assert.ok(output.endsWith(`\n${(await home.writer()).name} is the writer of demo now\n`), output)
    assert.notEqual((await home.writer()).name, second.name)
    await settled()
  })

  it('starts a writer that is not promoted in place from a spare instance', () => {
    console.log(`${taken} from spare instances`)
    assert(taken > 0)
    // An immediate restart finds remains of the previous process.
    assert.doesNotMatch(home.logs(), /unmounted by another program/)
  })

  it('refuses to fail over to an instance that cannot be the writer', async () => {
    const [reader] = await readers()
    const writer = await home.writer()
    assert(reader !== undefined)
    const { status, output } = await home.borealis('failover', 'demo', '--to', 'nobody')
    assert.deepEqual([status, output], [1, 'borealis: DBInstanceNotFound: DBInstance nobody not found.\n'])
    await assert.rejects(failover(writer.name), {
      message: `InvalidDBInstanceState: Cannot failover to ${writer.name}: it is the writer already.`,
    })
    signal(reader.pid, 'SIGKILL')
    await until('the reader is down', async () => (await instance(reader.name)).state !== 'available')
    // The reader is available again before a second command would start.
    await assert.rejects(failover(reader.name), {
      message: `InvalidDBInstanceState: DB instance ${reader.name} is not available.`,
    })
    await settled()
    assert.equal((await home.writer()).name, writer.name)
  })

  it('keeps its writer when it is rebooted', async () => {
    const before = await home.writer()
    assert.equal((await home.borealis('instance', 'reboot', before.name)).status, 0)
    const now = await home.writer()
    assert.deepEqual([now.name, now.run, now.state], [before.name, before.run + 1, 'available'])
    assert.notEqual(now.pid, before.pid)
    await settled()
  })

  it('promotes a reader by its tier when the writer is deleted', async () => {
    await home.succeeds('instance', 'create', 'demo', 'first', '--tier', '0')
    await settled(4)
    const writer = await home.writer()
    signal(writer.pid, 'SIGKILL')
    await until(
      'the reader of the first tier is the writer',
      async () => (await home.writer()).name === 'first',
      SETTLED_MS_MAX,
    )
    await settled(4)
    await deleteInstance('first')
    const { endpoints } = await settled()
    assert.equal(
      endpoints.some(({ name }) => name === 'first'),
      false,
    )
  })

  const kill = async ({ withAgent = false } = {}): Promise<void> => {
    const { pid, agentPid } = await home.status()
    process.kill(pid, 'SIGKILL')
    if (withAgent) signal(agentPid, 'SIGKILL')
    await until('the region has ended', () =>
      home.status().then(
        () => false,
        () => true,
      ),
    )
  }
  const shape = ({ instances }: RegionStatus) =>
    instances.map(({ name, role, run, pid, enginePid }) => [name, role, run, pid, enginePid])

  it('is not interrupted when the region is killed, nor when another takes over', async () => {
    const before = await settled()
    const gateway = await endpointOf('reader')
    load.longestGapMs = 0
    const waiting = await spareReady()
    await kill({ withAgent: true })
    await until(
      'the spare instance has ended with the agent',
      () => !home.processes('--spare').some((pid) => waiting.includes(pid)),
    )
    // Endpoints still work, because the gateway continues.
    const reader = await instanceBehind(gateway)
    assert.equal(before.instances.find(({ name }) => name === reader)?.role, 'reader')
    await home.up()
    const now = await settled()
    assert.deepEqual(shape(now), shape(before))
    assert.deepEqual(
      now.storageNodes.map(({ pid }) => pid),
      before.storageNodes.map(({ pid }) => pid),
    )
  })

  it('completes a recorded decision in the next region, whenever the first one is killed', async () => {
    for (const afterMs of someOf([0, undefined, 1000], 1)) {
      const before = await home.writer()
      const [target] = await readers()
      assert(target !== undefined)
      const asked = failover(target.name).then(
        () => true,
        () => false,
      )
      if (afterMs !== undefined) {
        await until('the decision is recorded', async () => (await home.writer()).name === target.name)
        await pause(afterMs)
      }
      await kill()
      await asked
      await home.up()
      await settled()
      const now = await home.writer()
      // A region that is killed at once may not have received the request. All other decisions are final.
      const wanted = afterMs === undefined ? [before.name, target.name] : [target.name]
      assert(wanted.includes(now.name), `${now.name} is the writer, killed after ${afterMs} ms`)
    }
  })

  it('continues when a region was killed before it had recorded the processes that it started', async () => {
    const [, second] = await readers()
    assert(second !== undefined)
    await kill({ withAgent: true })
    const readState = (): Listed => JSON.parse(readFileSync(region().state, 'utf8'))
    const before = readState()
    const isRemoved = (name: string): boolean => [second.name, 'b', 'gateway'].includes(name)
    const processes = before.processes.filter(({ name }) => !isRemoved(name))
    assert.equal(before.processes.length - processes.length, 4, 'an instance, its server, a zone, the gateway')
    writeFileSync(region().state, JSON.stringify({ ...before, processes }))
    await home.up()
    await settled()
    const byName = ({ processes: all }: Listed) => all.map(({ kind, name, pid }) => `${kind} ${name} ${pid}`).sort()
    assert.deepEqual(byName(readState()), byName(before))
    assert.deepEqual(await membersOf('reader'), (await readers()).map(({ name }) => name).sort())
  })

  it('fails over while a zone is down', async () => {
    const zone = await home.zonePid('b')
    await failsOver('with a zone down', ({ pid }) => {
      signal(zone, 'SIGKILL')
      signal(pid, 'SIGKILL')
    })
    await until('the zone has restarted', async () => (await home.zonePid('b').catch(() => zone)) !== zone)
  })

  it('serves reads from its writer without a reader, and keeps its data without any instance', async () => {
    for (const { name } of await readers()) await deleteInstance(name)
    const { name } = await home.writer()
    await settled(1)
    assert.deepEqual(await membersOf('reader'), [name])
    const { status, output } = await home.borealis('failover', 'demo')
    assert.deepEqual(
      [status, output],
      [1, 'borealis: InvalidDBClusterStateFault: DB cluster demo has no reader that could be promoted.\n'],
    )
    await deleteInstance(name)
    assert.deepEqual([(await home.status()).instances, home.mounts], [[], 0])
    assert.equal((await home.borealis('instance', 'create', 'demo')).status, 0)
    await settled(1)
    assert.equal((await home.writer()).name, 'demo-1')
  })

  it('has all acknowledged rows, and all copies are the same', async () => {
    await load.stop()
    console.log(`${load.acknowledged.size} rows`)
    await load.check()
    await home.succeeds('volume', 'check', 'demo')
  })

  it('is stopped by `down`, even if its region was killed before', async () => {
    await kill()
    assert(home.mounts > 0)
    assert.equal(await home.down(), 'stopped what a killed region had left running\n')
    assert.deepEqual([home.processes(), home.mounts], [[], 0])
  })
})
