// e2e: always
/** Storage nodes, a driver and sessions across three hosts, with cuts and relays that end. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import type { Home } from '../../../src/host/home/home.ts'
import { readFirstLine } from '../../../src/host/peers/peer-protocol.ts'
import { writeRoutes } from '../../../src/host/peers/routes.ts'
import { ProcessList } from '../../../src/host/processes/process-list.ts'
import { nodeId, type VolumeId } from '../../../src/protocol/lsn.ts'
import { identify } from '../../../src/system/process/process-identity.ts'
import { registerNode } from '../../../src/volume/records/fleet-nodes.ts'
import { SqliteRegistry } from '../../../src/volume/registry/sqlite-registry.ts'
import { type Fleet, openFleet } from '../../../src/volume/tcp-fleet.ts'
import { endWithUs } from '../../support/harness/child-processes.ts'
import { pause, printedSeed, until } from '../../support/harness/waiting.ts'
import { createMemberHome, machineAt } from '../../support/hosts/machines.ts'
import { Network, type NetworkHost, networkProblem } from '../../support/hosts/network.ts'
import { Ledger, LedgerWriter } from '../../support/storage/ledger.ts'
import { checkLedger } from '../../support/storage/ledger-check.ts'
import { LEDGER_GEOMETRY } from '../../support/storage/ledger-image.ts'
import { INSTANCE, LISTEN_PORT, PROXY } from './address-servers.ts'

const path = (file: string): string => join(import.meta.dirname, '..', '..', '..', file)
const SERVERS = [process.execPath, path('test/e2e/proxy/address-servers.ts')]
const skip = await networkProblem()

describe('three hosts with relays', { skip }, () => {
  const root = skip ? '' : mkdtempSync(join(tmpdir(), 'borealis-relays-'))
  const supervisors = new Map<NetworkHost, ChildProcess>()
  const homes = new Map<NetworkHost, Home>()
  const ledger = new Ledger(printedSeed('relays'))
  let network: Network
  let [one, two, three] = [] as unknown as [NetworkHost, NetworkHost, NetworkHost]
  let registry: SqliteRegistry
  let fleet: Fleet
  let volume: VolumeId
  let writer: LedgerWriter

  const homeOf = (host: NetworkHost) => homes.get(host) as Home
  const relayOf = (host: NetworkHost) => ProcessList.read(homeOf(host).state)[0]?.pid
  const zoneOf = (host: NetworkHost) => 'abc'.charAt(network.hosts.indexOf(host))
  const nodesOf = (host: NetworkHost) =>
    [1, 2].map((n) => ({ node: `${zoneOf(host)}${n}`, port: 20_000 + 10 * network.hosts.indexOf(host) + n }))

  function supervise(host: NetworkHost): void {
    const command = [process.execPath, path('test/e2e/proxy/relay-host.ts'), homeOf(host).root]
    supervisors.set(host, host.spawn(command, { stdio: ['ignore', 'inherit', 'inherit'] }))
  }

  async function startHost(host: NetworkHost): Promise<void> {
    const { zones, sockets } = homeOf(host)
    const zone = zoneOf(host)
    supervise(host)
    if (host === three) host.spawn([...SERVERS, 'instance'], { stdio: 'ignore' })
    const args = nodesOf(host).flatMap(({ node, port }) => ['--node', `${node}=${join(zones, node)}:${port}`])
    const command = [process.execPath, path('src/storage/zone/zone-main.ts'), '--zone', zone, '--sockets', sockets]
    const child = host.spawn([...command, ...args], { stdio: ['ignore', 'pipe', 'ignore'] })
    const [ready] = await once(child.stdout as Readable, 'data')
    for (const { node, incarnation, address } of JSON.parse(ready).nodes)
      await registerNode(registry, { node: nodeId(node), incarnation, zone, address, state: 'ready' })
  }

  /** Connects from a host to the server on the third. */
  const openSession = (from: NetworkHost, to = INSTANCE) =>
    until('a session opens', async () => {
      const socket = from.connect(to.address, to.port)
      socket.allowHalfOpen = false
      return readFirstLine(socket).then(
        (seenAs) => ({ socket, seenAs }),
        () => undefined,
      )
    })

  const ends = (socket: Socket) => until('the session ends', () => socket.resume().destroyed)

  before(async () => {
    network = await Network.create(3)
    ;[one, two, three] = [network.host(1), network.host(2), network.host(3)]
    const machines = network.hosts.map(({ address }, i) => machineAt(i + 1, address))
    const nodes = network.hosts.flatMap((host) =>
      nodesOf(host).map(({ port }) => ({ address: `127.0.0.1:${port}`, machine: host.name })),
    )
    for (const [i, machine] of machines.entries()) {
      const home = createMemberHome(join(root, machine.name), machine, machines)
      writeRoutes(home, {
        nodes,
        instances: [INSTANCE, PROXY].map(({ address, port }) => ({ address, ports: [port], machine: three.name })),
      })
      homes.set(network.host(i + 1), home)
    }
    // Drivers use the sockets next to their registry, so these are programs of the first host.
    registry = SqliteRegistry.open(homeOf(one).registry)
    await Promise.all(network.hosts.map(startHost))
    await Promise.all([one, two].map((host) => openSession(host)))
    fleet = openFleet(registry)
    volume = await fleet.volumes.create(LEDGER_GEOMETRY)
    writer = new LedgerWriter(ledger, homeOf(one).registry, volume, { clients: 2, pauseMs: 20 })
    await writer.opened()
    await writer.progress()
  })

  after(async () => {
    await writer?.kill()
    fleet?.close()
    registry?.close()
    await network?.close()
    rmSync(root, { recursive: true, force: true })
  })

  it('show a server a substitute of the address of a client, or with routing rules the address itself', async () => {
    one.spawn([...SERVERS, 'listen'], { stdio: 'ignore' })
    const ways = [INSTANCE, PROXY, { address: one.address, port: LISTEN_PORT }]
    const seenAs = (from: NetworkHost) =>
      Promise.all(ways.map(async (to) => (await openSession(from, to)).seenAs.split(' ').at(-1)))
    assert.deepEqual(await seenAs(two), Array(3).fill('127.22.0.2'))
    const rules = ['127.20', '127.84'].map((prefix) => `rule add from ${prefix}.0.0/16 table 7400`)
    for (const host of network.hosts) await host.ip('route add local default dev lo table 7400', ...rules)
    assert.deepEqual(await seenAs(two), Array(3).fill(two.address))
    assert.deepEqual(await seenAs(three), ['127.0.0.1', '127.0.0.1', three.address])
  })

  it('serve many sessions that open at once', async () => {
    const sockets = Array.from({ length: 100 }, () => one.connect(INSTANCE.address, INSTANCE.port))
    assert.deepEqual(new Set(await Promise.all(sockets.map(readFirstLine))), new Set([one.address]))
    for (const socket of sockets) socket.destroy()
  })

  it('write on while one is cut off, end its sessions, and use it again afterwards', async () => {
    const [idle, busy] = [await openSession(one), await openSession(one)]
    await network.cut(three)
    busy.socket.write('SELECT 1')
    await writer.progress()
    await Promise.all([ends(idle.socket), ends(busy.socket)])
    // The quorum then needs the third host.
    await network.heal()
    await network.cutOneWay([two], [one])
    await writer.progress()
    await network.heal()
  })

  it('end the sessions of a frozen host, but not those whose client reads nothing for as long', async () => {
    const [slow, other] = [await openSession(one), await openSession(two)]
    const sent = Buffer.alloc(48 << 20, 'x')
    slow.socket.write(sent)
    two.freeze()
    await pause(9000)
    two.thaw()
    await ends(other.socket.end('x'))
    let receivedBytes = 0
    slow.socket.on('data', ({ length }: Buffer) => {
      receivedBytes += length
    })
    await until('everything has returned', () => receivedBytes === sent.length, 90_000)
    three.freeze()
    await ends(slow.socket)
    three.thaw()
  })

  it('keep a relay when its supervisor is replaced, and restart it when it is killed', async () => {
    const { socket } = await openSession(one)
    const adopted = relayOf(one) as number
    const supervisor = supervisors.get(one) as ChildProcess
    supervisor.kill('SIGKILL')
    await once(supervisor, 'exit')
    await writer.progress()
    rmSync(homeOf(one).state)
    supervise(one)
    assert.equal(await until('it is adopted', () => relayOf(one)), adopted)
    socket.write('still there\n')
    assert.equal(await readFirstLine(socket), 'still there')
    process.kill(adopted, 'SIGKILL')
    await ends(socket)
    await writer.progress()
  })

  it('take back one that has lost its power, and lose no write', async () => {
    await three.powerOff()
    await writer.progress()
    await three.powerOn()
    await startHost(three)
    await two.kill()
    await writer.progress()
    await startHost(two)
    await writer.stop()
    await checkLedger(fleet, volume, ledger, new Random(ledger.seed))
  })
})

describe('a network of hosts', { skip }, () => {
  it('ends with a test that is killed', async () => {
    const program = `
      const { Network } = await import(${JSON.stringify(path('test/support/hosts/network.ts'))})
      const host = (await Network.create(1)).host(1)
      console.log(JSON.stringify([host.hostsFile, Number(await host.run(['sh', '-c', 'setsid sleep 100 >&- 2>&- & echo $!']))]))
      setInterval(() => {}, 1000)`
    const test = endWithUs(spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] }))
    const [hostsFile, pid] = JSON.parse((await once(test.stdout as Readable, 'data'))[0])
    assert.notEqual(identify(pid), undefined)
    test.kill('SIGKILL')
    await until('its process has ended', () => identify(pid) === undefined)
    rmSync(join(hostsFile, '..'), { recursive: true })
  })
})
