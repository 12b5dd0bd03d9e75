import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createControlTables } from '../../../test/support/api/control-tables.ts'
import {
  clusterRecord,
  instanceRecord,
  NAMES,
  PORT,
  reportOf,
  seenInstance,
} from '../../../test/support/fakes/cluster-records.ts'
import { proxyRecord } from '../../../test/support/fakes/pool-records.ts'
import { until } from '../../../test/support/harness/waiting.ts'
import { type ClientHost, clientHosts } from '../../../test/support/region/client-hosts.ts'
import { recordUpListeners } from '../../host/clients/up-listeners.ts'
import type { ObservedInstance } from '../../host/interface/observed-instance.ts'
import { ADDRESSES } from '../../host/machine/addresses.ts'
import { decide } from '../../network/decision.ts'
import { readTable, TableReader, tableVersion } from '../../network/table-file.ts'
import { TablePolicy } from '../../network/table-policy.ts'
import { accountId } from '../../records/accounts/account.ts'
import { addMemberAccount, createMemberTable } from '../../records/accounts/member-accounts.ts'
import { ownerOf } from '../../records/accounts/owner.ts'
import type { ClusterRecord } from '../../records/clusters/cluster-records.ts'
import { ControlStore } from '../../records/clusters/control-store.ts'
import { enforceInNewHome, readNetworkMode } from '../../records/machines/network-mode.ts'
import { Network } from '../../records/network/network.ts'
import { putSubnetGroup } from '../../records/resources/subnet-groups.ts'
import { clusterNetwork } from './cluster-network.ts'
import { RegionNetwork } from './region-network.ts'

const ZONES = ['a', 'b', 'c']

/** Starts three hosts, each with a cluster `dbN` at 127.20.0.N. */
function start(context: TestContext) {
  const { hosts, machines } = clientHosts(context)
  const store = ControlStore.open(':memory:')
  enforceInNewHome(store)
  createControlTables(store.database)
  const zones = ZONES.map((zone) => NAMES.region + zone)
  const control = { store, zones, region: NAMES.region, account: accountId(store.database), onChange: () => () => {} }
  const seen = new Map<string, ObservedInstance>()
  const add = (n: number, change: Partial<ClusterRecord> = {}, address = `127.20.0.${n}`): void => {
    const [cluster, name] = [`db${n}`, `db${n}-1`]
    store.putCluster(
      clusterRecord({ name: cluster, resourceId: cluster, readerAddress: `127.20.99.${n % 250}`, ...change }),
    )
    store.putInstance(instanceRecord(name, { cluster, address, machine: `host-${n}`, zone: ZONES[n - 1] ?? 'a' }))
    seen.set(name, seenInstance(reportOf(name, { isolation: { problem: null } })))
  }
  for (const [i, host] of hosts.entries()) {
    add(i + 1)
    host.report('state')
  }
  const newManager = (): RegionNetwork => {
    const sources = {
      control,
      machines,
      hosts: { seen: () => seen, onChange: () => {} },
      past: { instancesOf: () => [] },
    }
    const network = new RegionNetwork({
      ...sources,
      hasRelays: true,
      ipAddressOf: ({ address }) => address,
      onChange: () => {},
      say: () => {},
    })
    context.after(() => network.stop())
    network.start(null)
    return network
  }
  const revokeAll = (): void => {
    const records = new Network({ ...ownerOf(control, store.database, {}), zones })
    for (const group of records.all('security-group')) records.put({ ...group, rules: [] })
  }
  return { hosts, machines, store, seen, add, revokeAll, newManager, network: newManager() }
}

/** Decides as a new broker of `db1` would. */
function decision({ home }: ClientHost, address: string, port = PORT) {
  const table = new TableReader(home.root).current() ?? assert.fail('there is no table')
  return decide(
    table,
    { kind: 'instance', address: '127.20.0.1' },
    { address, port, isLocal: false, hasWildcardListener: false },
  )
}

describe('the network table of a host', () => {
  it('has a new cluster before the next request, which is closed until then, and follows the rules', async (context) => {
    const { hosts, network, add, revokeAll } = start(context)
    const ways = ['127.20.0.4', '127.20.128.4', '127.84.128.4', '127.20.99.4']
    const allowed = () => hosts.flatMap((host) => ways.filter((way) => decision(host, way).isAllowed)).length
    add(4)
    assert.equal(allowed(), 0)
    network.update()
    assert.equal(allowed(), 12)
    revokeAll()
    await until('the rules apply', () => allowed() === 0)
    assert.match(
      decision(hosts[0], '127.20.0.3').reason,
      /or 127\.20\.1[2-9]\d\.\d+; no inbound/,
      'the subnet of zone c',
    )
  })

  it('is not written for a failover, and has less than 500 bytes for each of 1,000 clusters', (context) => {
    const { hosts, network, store, add } = start(context)
    const { root } = hosts[0].home
    for (let n = 4; n <= 1000; n++) add(n, {}, ADDRESSES[n])
    network.update()
    assert(decision(hosts[0], `${ADDRESSES[1000]}`).isAllowed)
    assert(JSON.stringify(readTable(root)).length < 500_000)
    const version = tableVersion(root)
    store.putCluster({ ...(store.cluster('db1') as ClusterRecord), term: 2 })
    store.putInstance(instanceRecord('db1-1', { ...store.instance('db1-1'), run: 2 }))
    network.update()
    assert.equal(tableVersion(root), version)
  })

  it('fails closed while it is lost or damaged, except in log mode, and is restored', async (context) => {
    const { hosts, network } = start(context)
    const [host] = hosts
    const path = join(host.home.region, 'network.json')
    const running = new TableReader(host.home.root)
    const intact = running.current()
    const changed = readFileSync(path, 'utf8').replace('"enforce"', '"log"')
    for (const text of [undefined, '', 'null', changed.slice(0, 99), changed]) {
      if (text === undefined) rmSync(path)
      else writeFileSync(path, text)
      assert.equal(running.current(), intact)
      assert.equal(new TableReader(host.home.root).current()?.mode, 'enforce')
      assert(!decision(host, '127.20.0.2').isAllowed)
    }
    await until('it is restored', () => decision(host, '127.20.0.2').isAllowed)
    await network.setMode('log')
    rmSync(path)
    assert.equal(new TableReader(host.home.root).current(), undefined)
  })

  it('keeps the listeners of all hosts through a new agent and a new manager', async (context) => {
    const { hosts, machines, network, newManager } = start(context)
    const [own, other] = hosts
    const { address, port } = machines.list()[1] ?? assert.fail()
    recordUpListeners(other.home, {
      api: { address: '0.0.0.0', port: 8201 },
      forwarder: { address, port: 5439, cluster: 'db3' },
    })
    const fixedPorts = [{ port: 5440, bind: 'host', healthPort: 8008, isStopped: false }] as const
    const endpoint = {
      dnsName: 'db2.test',
      type: 'writer',
      port: PORT,
      addresses: ['127.20.0.2'],
      balancer: null,
    } as const
    const published = own.request('publishEndpoints', {
      namespace: NAMES,
      places: null,
      endpoints: [{ ...endpoint, fixedPorts }],
    })
    assert.match(decision(own, address, 5440).target, /^cluster db2/)
    await published
    await until("the other host's API is known", () => !decision(own, address, 8201).isAllowed)
    network.stop()
    other.report('silent')
    await own.restart()
    await newManager().delivered()
    const service = (each: number) => /region's (.*)/.exec(decision(own, address, each).reason)?.[1]
    assert.deepEqual([8201, 8008, port, port + 1, port + 2].map(service), [
      'API',
      'health check',
      'relay',
      'etcd',
      'etcd',
    ])
    assert.match(decision(own, address, 5440).target, /^cluster db2/)
    assert.match(decision(own, address, 5439).target, /^cluster db3/)
  })
})

describe('network isolation', () => {
  it('only logs in an existing home', () => {
    const store = ControlStore.open(':memory:')
    createControlTables(store.database)
    enforceInNewHome(store)
    assert.equal(readNetworkMode(store.database), 'log')
  })

  it('counts as enforced only if every host and engine has confirmed it', async (context) => {
    const { hosts, network, seen, revokeAll } = start(context)
    assert.deepEqual(await network.status(), { mode: 'enforce', state: 'enforced', problems: [] })
    mkdirSync(join(hosts[0].home.region, 'network.json.tmp'))
    hosts[1].report('silent')
    context.mock.method(hosts[2], 'request', () => Promise.reject(new Error('the agent has no operation "x"')))
    seen.set('db1-1', seenInstance(reportOf('db1-1')))
    seen.set('db2-1', seenInstance(reportOf('db2-1', { isolation: { problem: 'no seccomp' } })))
    revokeAll()
    const { state, problems } = await network.status()
    assert.equal(state, 'incomplete')
    assert.match(
      problems.join('\n'),
      /^host-1: it cannot store.*\nhost-2: it has not confirmed.*\nhost-3: .*upgrade it\ndb1-1: .*reboot.*\ndb2-1: no seccomp$/,
    )
    await network.setMode('log')
    await assert.rejects(network.setMode('enforce'), /host-3: .*upgrade it/)
    assert.equal((await network.status()).mode, 'log')
  })

  it("shows no other account in the console, and places programs only in their account's groups", async (context) => {
    const { network, store, add } = start(context)
    const account = '111122223333'
    createMemberTable(store.database)
    addMemberAccount(store.database, { id: account, name: 'team', createdMs: 0 })
    add(4, { account })
    store.putProxy({ ...proxyRecord(), cluster: 'db1' })
    const table = network.table()
    const peersOf = async (id: string) =>
      (await clusterNetwork(table, table.members.find((each) => each.id === id) ?? assert.fail())).Peers.map(
        ({ Name }) => Name,
      )
    assert.deepEqual(await peersOf('db1'), ['db2', 'db3', 'front'])
    assert.deepEqual(await peersOf('db4'), [])
    const place = { subnet: 'subnet-local-1a', securityGroups: ['default'] }
    const { groups } = await network.programSource({ ...place, account: 'team' })
    assert.deepEqual(groups, [`sg-0defa${account}`])
    await assert.rejects(network.programSource({ ...place, securityGroups: groups }), /has no security group/)
    await assert.rejects(network.programSource({ ...place, subnet: 'subnet-1' }), /has no subnet "subnet-1"/)
    await assert.rejects(network.programSource({ ...place, account: 'x' }), /no account "x"/)
  })

  it("lets a job's temporary cluster reach only itself, even if rules are only logged", async (context) => {
    const { hosts, network, add } = start(context)
    add(1, { isTemporary: true })
    await network.setMode('log')
    const policy = new TablePolicy({
      ...{ home: hosts[0].home.root, name: 'db1-1', log: () => {}, allowsLocal: () => false, isExempt: () => false },
      source: { kind: 'instance', address: '127.20.0.1' },
    })
    const reached = ['127.20.0.1', '127.20.0.2', '127.0.0.1'].filter((address) =>
      policy.allows({ kind: 'ip', address, port: PORT }),
    )
    assert.deepEqual(reached, ['127.20.0.1'])
    assert.equal(decision(hosts[0], '203.0.113.9').isAllowed, false)
  })

  it('gives each instance a private address of its own, which it keeps', async (context) => {
    const { store, network, newManager, add } = start(context)
    const owner = ownerOf({ region: NAMES.region, account: accountId(store.database) }, store.database, {})
    const records = new Network({ ...owner, zones: ZONES.map((zone) => NAMES.region + zone) })
    records.put({ ...records.find('subnet', 'subnet-local-1a')!, id: 'subnet-0123456789abcdef0', cidr: '10.0.0.0/28' })
    putSubnetGroup(owner.database, { name: 'small', description: '', subnets: ['subnet-0123456789abcdef0'] })
    add(4, { settings: { ...clusterRecord().settings, subnetGroup: 'small' } })
    const addresses = (manager = network) => {
      const { interfaces = [] } = manager.table().members.find(({ id }) => id === 'db4') ?? {}
      return Object.fromEntries(interfaces.map(({ name, privateAddress }) => [name, privateAddress]))
    }
    for (let n = 2; n <= 11; n++) {
      const before = addresses()
      // An old instance can move into the subnet.
      const own = { cluster: 'db4', address: `127.20.4.${n}`, resourceId: `db-${n}`, createdMs: 100 - n }
      store.putInstance(instanceRecord(`db4-${n}`, own))
      assert.partialDeepStrictEqual(addresses(), before)
    }
    const all = addresses()
    const program = await network.programSource({ subnet: 'subnet-0123456789abcdef0', securityGroups: [] })
    assert.equal(new Set([...Object.values(all), program.privateAddress]).size, 12)
    assert.equal(all['db4-11'], '10.0.0.0', 'the subnet is full')
    for (const name of Object.keys(all)) {
      store.removeInstance(name)
      assert.partialDeepStrictEqual(all, addresses(newManager()))
    }
  })
})
