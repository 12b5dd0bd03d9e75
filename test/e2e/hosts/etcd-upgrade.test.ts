// e2e: release
/** Members of earlier releases of etcd, added as learners like those of a region, are upgraded while a client writes. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { etcdHealth, versionsOf } from '../../../src/host/etcd/etcd-health.ts'
import { addEtcdMember, foundEtcd, removeEtcdMember } from '../../../src/host/etcd/etcd-members.ts'
import { EtcdProcess } from '../../../src/host/etcd/etcd-process.ts'
import { unpackedEtcd } from '../../../src/host/etcd/etcd-program.ts'
import { upgradeEtcd } from '../../../src/host/etcd/etcd-upgrade.ts'
import { isCurrent } from '../../../src/host/etcd/etcd-versions.ts'
import { versionWarnings } from '../../../src/host/etcd/etcd-warnings.ts'
import { endMemberProcess, memberFiles } from '../../../src/host/peers/etcd-member-folder.ts'
import { etcdClientUrl } from '../../../src/host/peers/machine.ts'
import { writeMembership } from '../../../src/host/peers/membership.ts'
import { openEtcd, withEtcd } from '../../../src/host/peers/open-etcd.ts'
import { ProcessList } from '../../../src/host/processes/process-list.ts'
import { checkJoiningEtcd } from '../../../src/region/hosts/etcd-admission.ts'
import { pendingEtcdUpgrade } from '../../../src/region/upgrade-programs.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { createTestHosts, debianEtcdProgram, type TestHost } from '../../support/region/etcd-cluster.ts'

const patient = { timeoutMs: 60_000 }
const current = await debianEtcdProgram('sid')
// Each home has a program of its own.
delete process.env.BOREALIS_ETCD

interface Host extends TestHost {
  readonly etcd: EtcdProcess
  readonly said: string[]
}

function provide({ home }: Host, program: string): void {
  const path = unpackedEtcd(home.root)
  mkdirSync(dirname(path), { recursive: true })
  rmSync(path, { force: true })
  symlinkSync(program, path)
}

async function setManagers(hosts: readonly Host[], managers: readonly Host[]): Promise<void> {
  const machines = hosts.map((each) => ({ ...each.machine, isManager: managers.includes(each) }))
  for (const { home, machine, etcd } of hosts) {
    const membership = { version: 1, self: machine.name, machines }
    writeMembership(home, membership)
    await etcd.update(membership)
  }
}

async function growCluster(test: TestContext, programs: readonly [string, string, string]) {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-etcd-upgrade-'))
  const hosts = (await createTestHosts(folder, 3)).map((host): Host => {
    const said: string[] = []
    const list = new ProcessList(host.home.state)
    return { ...host, said, etcd: new EtcdProcess({ home: host.home, list, say: (line) => said.push(line) }) }
  }) as [Host, Host, Host]
  test.after(async () => {
    await Promise.all(hosts.map(({ etcd }) => etcd.stop()))
    if (!test.passed) console.log(hosts.map(({ said }) => said))
    rmSync(folder, { recursive: true, force: true })
  })
  for (const [index, host] of hosts.entries()) provide(host, programs[index] as string)
  const [{ home }, ...others] = hosts
  await setManagers(hosts, hosts.slice(0, 1))
  await foundEtcd(home)
  await setManagers(hosts, hosts)
  for (const { machine } of others) await addEtcdMember(home, machine)
  await untilAllVote(hosts[0])
  return hosts
}

const untilAllVote = ({ home }: Host) =>
  until(
    'all members vote',
    async () => (await etcdHealth(home)).every(({ state }) => /^(leader|follower)$/.test(state)),
    60_000,
  )

/** Upgrades each host while a client writes, and checks that no acknowledged key is lost. */
async function upgradeAll(hosts: readonly [Host, ...Host[]]): Promise<string[]> {
  const etcd = openEtcd(hosts[0].home)
  let [count, isWanted] = [0, true]
  const writing = (async () => {
    for (; isWanted; count++, await pause(20))
      await etcd.txn({ apply: [{ put: `ledger/${count}`, value: '' }] }, patient)
  })()
  const results: string[] = []
  try {
    for (const host of hosts) {
      await untilAllVote(host)
      results.push(await upgradeEtcd(host.home))
    }
  } finally {
    isWanted = false
    await writing
  }
  assert.equal((await etcd.range({ prefix: 'ledger/', limit: 1 }, patient)).count, count)
  etcd.close()
  await untilAllVote(hosts[0])
  assert.deepEqual(versionsOf(await etcdHealth(hosts[0].home)).map(isCurrent), [true, true, true])
  return results
}

/** Counts the learners in the file from which etcd 3.6 reads the members. A defragmented file has no former records. */
async function storedLearners({ home, machine }: Host): Promise<number> {
  await withEtcd(home, (etcd) => etcd.defragment(etcdClientUrl(machine), patient))
  const text = readFileSync(join(memberFiles(home).data, 'member/snap/db'), 'latin1')
  return new Set(text.match(/"id":\d+,"peerURLs":[^\]]*\],"isLearner":true/g)).size
}

describe('members of an earlier etcd', () => {
  it('of 3.4 admit a current one, are upgraded, and then refuse 3.4', async (test) => {
    const old = await debianEtcdProgram('bookworm')
    const hosts = await growCluster(test, [old, old, current])
    const [first, second, third] = hosts
    const warnings = async () => versionWarnings(first.home, await etcdHealth(first.home))
    assert.match(`${await warnings()}`, /^etcd 3\.4\.\d+ on host-1, host-2 is out of support: .* upgrade-etcd/)
    assert.match(`${await checkJoiningEtcd(first.home, '3.4.23')}`, /out of support/)
    assert.match(`${await checkJoiningEtcd(first.home, undefined)}`, /does not report its etcd/)
    await assert.rejects(checkJoiningEtcd(first.home, '3.6.5'), /must be upgraded to 3\.5\.26/)
    await assert.rejects(checkJoiningEtcd(first.home, '3.5.30\n'), { code: 'InvalidField' })

    assert.match(`${await pendingEtcdUpgrade(first.home)}`, /unavailable with etcd 3\.4\..* can install 3\.5\./)
    assert.equal(readlinkSync(unpackedEtcd(first.home.root)), old)
    assert.equal(await pendingEtcdUpgrade(third.home), undefined)

    await third.etcd.stop()
    await assert.rejects(upgradeEtcd(first.home), /etcd on host-3 is unreachable/)
    await setManagers(hosts, hosts)

    // The first host downloads its program.
    provide(second, current)
    for (const result of await upgradeAll([first, second])) assert.match(result, /was upgraded from 3\.4\.\d+ to/)
    assert.deepEqual(await warnings(), [])
    await assert.rejects(checkJoiningEtcd(first.home, '3.4.23'), /older than the region's/)

    // A host that had no member during the upgrade replaces its program when it gets one.
    await removeEtcdMember(first.home, third.machine)
    await setManagers(hosts, [first, second])
    provide(third, old)
    await setManagers(hosts, hosts)
    await addEtcdMember(first.home, third.machine, { timeoutMs: 180_000 })
    assert.deepEqual(await warnings(), [])
  })

  it('of 3.5.16 have stored voters as learners, and reach 3.6 only after the upgrade that repairs this', async (test) => {
    const old = await debianEtcdProgram('trixie')
    const hosts = await growCluster(test, [old, old, old])
    const [first, , third] = hosts
    assert.equal(await storedLearners(first), 2)

    // Only its version is asked for, as it must not be started.
    const next = join(third.home.root, 'next-etcd')
    writeFileSync(next, '#!/bin/sh\necho "etcd Version: 3.6.5"\n', { mode: 0o755 })
    provide(third, next)
    await assert.rejects(upgradeEtcd(third.home), /3\.5\.16 must be upgraded to 3\.5\.26/)
    await until('the member is ready', () => third.etcd.status().state === 'running')
    await endMemberProcess(third.home)
    await until(
      'a refusal',
      () => third.said.some((line) => /3\.5\.16 must be upgraded to 3\.5\.26/.test(line)),
      30_000,
    )
    provide(third, old)
    await untilAllVote(third)

    for (const host of hosts) provide(host, current)
    await upgradeAll(hosts)
    for (const host of hosts)
      await until(`the repair on ${host.machine.name}`, async () => (await storedLearners(host)) === 0)
  })
})
