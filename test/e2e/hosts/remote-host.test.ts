// e2e: always
/** A host agent that is reached through its socket runs storage zones, an instance and the gateway as real processes. */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import pg from 'pg'
import { DEFAULT_ENGINE } from '../../../src/engine/engines.ts'
import { enginesFolder } from '../../../src/engine/installation/engines-folder.ts'
import { createHome, homeAt } from '../../../src/host/home/home.ts'
import { mountingCommand } from '../../../src/host/home/mount-check.ts'
import { Hosts } from '../../../src/host/hosts.ts'
import { LocalAgent } from '../../../src/host/local-agent.ts'
import { AgentServer } from '../../../src/host/remote/agent-server.ts'
import { RemoteAgent } from '../../../src/host/remote/remote-agent.ts'
import { connectLocally } from '../../../src/ipc/local-stream.ts'
import { volumeName } from '../../../src/protocol/lsn.ts'
import { planStorage, ZONES } from '../../../src/region/storage/storage-layout.ts'
import { StorageZones } from '../../../src/region/storage/storage-zones.ts'
import { createAuthority, issueServer, replicationName } from '../../../src/system/crypto/certificates.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { openFleet } from '../../../src/volume/tcp-fleet.ts'
import { engineHome, installed } from '../../support/engines/postgres-instance.ts'
import { machinesWith } from '../../support/fakes/fake-machines.ts'
import { whyNoMount } from '../../support/filesystem/fuse-mounts.ts'
import { until } from '../../support/harness/waiting.ts'

const NAME = 'demo-1'
const VALIDITY = { nowMs: Date.now(), days: 1 }
const MASTER = { name: 'admin', password: 'Master-Secret-1' }

describe('a host that is reached through its socket', { skip: whyNoMount() ?? false }, () => {
  const authority = createAuthority('Test', VALIDITY)
  const home = homeAt(mkdtempSync(join(tmpdir(), 'borealis-host-')))
  const cleaning = new AsyncDisposableStack()
  let hosts: Hosts
  let zones: StorageZones
  let address = ''
  let port = 0

  before(async () => {
    cleaning.defer(() => rmSync(home.root, { recursive: true, force: true }))
    await installed()
    // The engine's user must be able to enter the folder.
    chmodSync(home.root, 0o755)
    createHome(home)
    symlinkSync(enginesFolder(engineHome), enginesFolder(home.root))
    const agent = new LocalAgent({ home, mounting: await mountingCommand(home), memoryMib: 64 })
    await agent.adopt()
    const socket = join(home.region, 'agent.sock')
    const server = await AgentServer.listen(agent, { socket, termFile: join(home.region, 'term') })
    cleaning.defer(() => server.close())
    const remote = new RemoteAgent({ connect: () => connectLocally(socket) })
    cleaning.defer(() => remote.close())
    const registry = SqliteRegistry.open(home.registry)
    cleaning.defer(() => registry.close())
    const machines = machinesWith([remote])
    zones = new StorageZones({ machines, registry, settings: [], say: console.log })
    hosts = new Hosts({ machines, machineOf: () => 'host-1', say: console.log })
    await until('the host is connected', () =>
      remote.request('prepareInstance', {}).then(
        () => true,
        () => false,
      ),
    )
    cleaning.defer(async () => {
      await remote.request('endInstances', {})
      await remote.request('withdrawEndpoints', {})
      await zones.stop()
    })
    await zones.start(planStorage(6, [], new Set()), false)
    const fleet = openFleet(registry)
    cleaning.defer(() => fleet.close())
    const volume = volumeName(await fleet.volumes.create())
    address = hosts.newAddress(new Set())
    port = await remote.request('allocateEnginePort', { port: DEFAULT_ENGINE.defaultPort, taken: [address] })
    const balancer = hosts.newAddress(new Set([address]))
    await hosts.start({
      name: NAME,
      cluster: 'demo',
      run: 1,
      role: 'writer',
      volume,
      engine: DEFAULT_ENGINE.name,
      version: DEFAULT_ENGINE.versions.select().name,
      address,
      port,
      memoryMib: null,
      instanceClass: 'db.t4g.micro',
      zone: ZONES[0],
      ...issueServer(authority, [address, balancer, replicationName(volume)], VALIDITY),
      authorityCertificate: authority.certificate,
      master: MASTER,
      primary: null,
      parameters: {},
    })
    await remote.request('publishEndpoints', {
      namespace: { hash: '0'.repeat(12), region: 'local-1', domain: 'example' },
      places: { hostsFile: null, dnsAddresses: [] },
      endpoints: [{ dnsName: 'demo.example', type: 'reader', port, addresses: [address], balancer }],
    })
    address = balancer
  })
  after(() => cleaning.disposeAsync())

  it('has zones whose nodes are registered', () => {
    assert.deepEqual(
      zones.status().map(({ id, state }) => [id, state]),
      ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'].map((id) => [id, 'running']),
    )
  })

  it('has an instance that can be reached through the gateway', async () => {
    await until('the instance is available', () => hosts.seen().get(NAME)?.report?.state === 'available', 90_000)
    const ssl = { ca: authority.certificate, host: address }
    const client = new pg.Client({
      host: address,
      port,
      user: MASTER.name,
      password: MASTER.password,
      database: 'postgres',
      ssl,
    })
    await client.connect()
    assert.deepEqual((await client.query('SELECT 1 AS one')).rows, [{ one: 1 }])
    await client.end()
    assert((await hosts.logFiles(NAME)).length > 0)
  })

  it('ends the instance in order, and removes it', async () => {
    await hosts.end(NAME, 'stop')
    assert.equal(hosts.seen().get(NAME)?.phase, 'gone')
    mkdirSync(join(home.instances, 'lost+found'))
    assert.deepEqual(await hosts.local().request('listInstances', {}), [NAME])
    await hosts.remove(NAME)
    assert.deepEqual(await hosts.local().request('listInstances', {}), [])
    assert.equal(hosts.seen().size, 0)
  })
})
