// e2e: release, alone
/**
 * A global cluster whose primary is in a region of three hosts, and whose secondary is on a fourth machine. Clients of its writer
 * endpoint are there, and on a fifth machine outside both regions.
 */

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { engineNamed } from '../../../src/engine/engines.ts'
import { findCondaClient } from '../../../src/engine/packages/conda-forge.ts'
import { Ledger } from '../../robustness/ledger.ts'
import { engineHome } from '../../support/engines/postgres-instance.ts'
import { insertEntry } from '../../support/global/global-database.ts'
import { until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts } from '../../support/hosts/loaded-hosts.ts'
import { eventually, resolveOn, useDnsServers } from '../../support/hosts/outside-machine.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'

const ENGINES = [
  { engine: 'postgres', version: '17', useSchema: 'SET search_path = world', problem: false },
  {
    engine: 'mysql',
    version: '8.0',
    useSchema: 'USE world',
    problem: findCondaClient() === undefined && 'micromamba is not installed',
  },
]
/** The hosts with an external range. `resolv.conf` takes three servers. */
const EXPOSED = [1, 2, 4]
/** Clients give up a session whose host is gone. */
const LIMITS = { connectMsMax: 5000, answerMsMax: 10_000 }
/** Leaves CPU time for four hosts. */
const PAUSE_MS = 50

for (const { engine, version, useSchema, problem } of ENGINES)
  describe(`${engine} ${version} on several hosts, with a paired region`, {
    skip: problem || (await hostsProblem()),
  }, () => {
    const hosts: LoadedHosts = new LoadedHosts(5, async (first) => {
      for (const number of EXPOSED)
        hosts.region.host(number).home.environment.BOREALIS_EXTERNAL_RANGE = `10.66.${number}.0/24`
      const servers = EXPOSED.map((number) => `10.66.${number}.1`)
      await useDnsServers(outside(), servers)
      // Hosts rely on their hosts files: no DNS server listens at these addresses.
      for (const host of hosts.region.others(outside())) await useDnsServers(host, [host.machine.address])
      // The hosts cannot reach a package source.
      const { programs, versions } = engineNamed(engine)
      await programs.install(engineHome, versions.select(version).name)
      await first.up('--no-demo')
      await first.borealis('cluster', 'create', 'demo', '--engine', engine, '--engine-version', version)
    })
    const east = () => hosts.members[0] ?? assert.fail()
    const west = () => hosts.region.host(4)
    const outside = () => hosts.region.host(5)
    let sessions: WriterSessions
    let endpoint: { readonly name: string; readonly port: number; readonly ca: string }

    /** Resolves a name on a client's machine. Its sessions verify that name with the CAs of both regions. */
    const routeOf = async ({ machine }: RegionHost, name: string) =>
      sessions.at({ ...endpoint, name, address: await resolveOn(machine, name) })

    /** Writes through the global writer endpoint. */
    const loadFrom = (client: RegionHost) =>
      new Ledger(
        async () => {
          const route = await routeOf(client, endpoint.name).catch(() => {
            throw Object.assign(new Error(`on ${client.machine.name}`), { code: 'ENOTFOUND' })
          })
          const session = await route.connect(client)
          await session.query(useSchema)
          return session
        },
        { insert: insertEntry, pauseMs: PAUSE_MS },
      ).run()

    /** Waits for more commits, and until the outside machine sees them all at the reader endpoint of a host's region. */
    async function untilShipped(to: RegionHost, ...loads: readonly Ledger[]): Promise<void> {
      await Promise.all(loads.map((load) => load.commits()))
      const acknowledged = new Set(loads.flatMap((load) => [...load.acknowledged.keys()]))
      await eventually('all rows arrive', async () => {
        const { endpoints } = await to.home.status()
        const reader = endpoints.find(({ type, cluster }) => type === 'reader' && ['demo', 'standby'].includes(cluster))
        const route = await routeOf(outside(), reader?.dnsName ?? '')
        const found = new Set(await route.query(outside(), 'SELECT id FROM world.ledger'))
        assert.deepEqual([...acknowledged.difference(found)], [])
      })
    }

    it('stays paired while it grows from a single host', async () => {
      west().home.environment.BOREALIS_REGION = 'local-2'
      await west().up('--no-demo', '--copies', '1')
      const token = await east().borealis('region', 'invite', '--address', east().machine.address)
      await west().borealis('region', 'join', token, '--address', west().machine.address)
      await east().borealis('global', 'create', 'world', 'demo')
      await west().borealis('global', 'add', 'world', 'standby')
      sessions = await WriterSessions.of(east(), LIMITS)
      await sessions.query(east(), 'CREATE SCHEMA world')
      await sessions.query(east(), 'CREATE TABLE world.ledger (id int PRIMARY KEY, filler varchar(200))')
      endpoint = {
        name: (await east().home.status()).globalClusters?.[0]?.endpoint?.dnsName ?? '',
        port: (await east().home.writer()).port,
        ca: await west().borealis('global', 'authorities'),
      }
      await hosts.grow(3)
      const knowsAll = async () =>
        /connected.*10\.66\.0\.1:.*10\.66\.0\.2:.*10\.66\.0\.3:/.test(await west().borealis('region', 'list'))
      await until('the other region knows all managers', knowsAll, SETTLE_MS_MAX)
      await using load = loadFrom(outside())
      await untilShipped(west(), load)
    })

    it('switches over, and clients on all machines follow with errors that they retry', async () => {
      await using stack = new AsyncDisposableStack()
      const loads = [outside(), east(), west()].map((client) => stack.use(loadFrom(client)))
      await untilShipped(west(), ...loads)
      await east().borealis('global', 'switchover', 'world')
      await untilShipped(east(), ...loads)
      assert.deepEqual(
        loads.flatMap((load) => [...load.permanentErrors]),
        [],
      )
    })

    it('takes the writer back in a failover, whose clients only see errors that they retry', async () => {
      await east().borealis('global', 'failover', 'world', '--allow-data-loss')
      await using load = loadFrom(outside())
      await hosts.recovers()
      await untilShipped(west(), load)
      assert.deepEqual([...load.permanentErrors], [])
    })

    it('ships from the next active manager, without a new copy', async () => {
      const { machines } = await hosts.complete()
      const lost = hosts.region.host(machines.find(({ manager }) => manager === 'active')?.name)
      const volumeOf = async () => (await west().home.status()).clusters[0]?.volume.id
      const volume = await volumeOf()
      await using fromOutside = loadFrom(outside())
      await using fromWest = loadFrom(west())
      // A client that waits for the lost host would miss a short gap.
      let gaps = 0
      using _ = setInterval(() => {
        if (!readFileSync(west().machine.hostsFile, 'utf8').includes(endpoint.name)) gaps++
      }, 5)
      await lost.machine.powerOff()
      await hosts.survives(lost)
      hosts.members = hosts.othersThan(lost)
      await untilShipped(west(), fromOutside, fromWest)
      assert.equal(await volumeOf(), volume)
      assert.equal(gaps, 0, 'the name had no address in the other region')
    })

    it('leads clients to the other region when all hosts are lost', async () => {
      await using load = loadFrom(outside())
      await load.commits()
      await hosts.ledger.stop()
      await Promise.all(hosts.members.map(({ machine }) => machine.powerOff()))
      await west().borealis('global', 'failover', 'world', '--allow-data-loss')
      // Commits that were not shipped are lost.
      load.acknowledged.clear()
      await untilShipped(west(), load)
    })
  })
