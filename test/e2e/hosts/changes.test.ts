// e2e: release, alone
/** Hosts are stopped, replaced and drained under load, until a single machine is left (docs/operate/several-hosts.md). */
import assert from 'node:assert/strict'
import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import type { RegionHost } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts } from '../../support/hosts/loaded-hosts.ts'

const hasStopped = ({ machine }: RegionHost) => until(`${machine.name} has stopped`, () => machine.pids().length === 0)

const READ_ETCD = `const { withEtcd } = await import('${new URL('../../../src/host/peers/open-etcd.ts', import.meta.url)}')
await withEtcd({ peers: process.argv[1] + '/region/peers' }, (etcd) => etcd.get('a', { timeoutMs: 4000 }))`

/** Reads etcd on the machine of one host, with the certificate of another. */
const readEtcd = (on: RegionHost, { home }: RegionHost) =>
  on.machine.run([process.execPath, '--input-type=module', '--eval', READ_ETCD, home.root])

describe('the hosts of a region', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(4)
  const host = (number: number): RegionHost => hosts.region.host(number)

  it('are named in a warning while there are two', async () => {
    await assert.rejects(host(1).borealis('host', 'invite', '--address', '10.66.0.9'), /is not an address of this host/)
    assert.match(await host(1).borealis('host', 'list'), /single host/)
    const token = await host(1).borealis('host', 'invite', '--address', '10.66.0.1')
    assert.match(await host(2).join(token), /snapshots in .* stay on the host/)
    await host(2).statusWhen('a warning names host-1', ({ hostLossWarning }) => /host-1/.test(hostLossWarning ?? ''))
    assert.match(await host(2).borealis('status'), /host-1 is the only manager.*host-1/s)
    await host(3).join(token)
    hosts.members = hosts.region.hosts.slice(0, 3)
    hosts.ledger.runOn(host(2), host(3))
    await hosts.recovers()
  })

  it('refuse a machine with other settings, and one that starts from a copy of a disk', async () => {
    const token = await host(2).borealis('host', 'invite')
    host(4).home.environment.BOREALIS_BACKUP_STORE = '/var/tmp'
    await assert.rejects(host(4).join(token), /set BOREALIS_BACKUP_STORE as on the other hosts/)
    delete host(4).home.environment.BOREALIS_BACKUP_STORE
    const peers = join(host(4).home.root, 'region/peers')
    cpSync(join(host(1).home.root, 'region/peers'), peers, { recursive: true })
    await assert.rejects(host(4).up(), /home of host-1, whose address 10\.66\.0\.1 is not an address of this host/)
    await assert.rejects(host(4).join(token), /has the data of host-1 already/)
    assert.deepEqual(host(4).machine.pids(), [])
    rmSync(peers, { recursive: true })
    assert.equal((await hosts.complete()).machines.length, 3)
  })

  it('start again one after the other when all were stopped', async () => {
    for (const each of hosts.members) {
      await each.borealis('down')
      await hasStopped(each)
    }
    assert.match(await host(3).up(), /This host is up, but no manager/)
    for (const each of [host(2), host(1)]) await each.up()
    await hosts.recovers()
  })

  it('replace one that is lost for good', async () => {
    await assert.rejects(host(1).borealis('host', 'remove', 'host-2'), /host-2 is in use/)
    await host(2).machine.powerOff()
    await host(3).statusWhen('host-2 is silent', ({ machines }) => machines[1]?.state === 'silent')
    await readEtcd(host(3), host(2))
    assert.doesNotMatch(await host(3).borealis('host', 'remove', 'host-2'), /warning/)
    await assert.rejects(readEtcd(host(3), host(2)), /etcd does not respond/)
    await readEtcd(host(3), host(3))
    await host(2).machine.powerOn()
    await assert.rejects(host(2).up(), /host-2 was removed from its region/)
    await host(4).join(await host(3).borealis('host', 'invite'))
    hosts.members = [host(1), host(3), host(4)]
    hosts.ledger.runOn(host(4))
    assert.deepEqual(
      (await hosts.complete()).machines.map(({ name, zone, manager }) => [name, zone, manager !== null]),
      [
        ['host-1', 'a', true],
        ['host-3', 'c', true],
        ['host-4', 'b', true],
      ],
    )
    await hosts.recovers()
  })

  it('shrink to a single machine without etcd, which need not be the first', async () => {
    await assert.rejects(host(3).borealis('host', 'single'), /remove host-1, host-4 first/)
    for (const each of [host(1), host(4)]) {
      await host(3).borealis('host', 'drain', each.machine.name)
      await host(3).borealis('host', 'remove', each.machine.name)
      await hasStopped(each)
    }
    await assert.rejects(host(1).up(), /host-1 was removed from its region/)
    await host(3).borealis('host', 'single')
    assert.equal(existsSync(join(host(3).home.root, 'region/peers')), false)
    assert.deepEqual(host(3).home.processes('--initial-cluster-state'), [])
    await hosts.ledger.progress(host(3))
    await hosts.ledger.check(host(3))
    await host(3).borealis('volume', 'check', 'demo')
  })

  it('grow again from there', async () => {
    for (const name of ['region', 'zones', 'instances']) rmSync(join(host(4).home.root, name), { recursive: true })
    const token = await host(3).borealis('host', 'invite', '--address', '10.66.0.3')
    assert.match(await host(4).join(token), /host-5 has joined/)
    await hosts.ledger.progress(host(3), host(4))
    await hosts.ledger.check(host(4))
  })
})
