// e2e: always
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { backUpEtcd, restoreEtcd } from '../../../src/host/etcd/etcd-backup.ts'
import { etcdHealth } from '../../../src/host/etcd/etcd-health.ts'
import {
  addEtcdMember,
  currentMembers,
  foundEtcd,
  removeEtcdMember,
  untilMemberWorks,
} from '../../../src/host/etcd/etcd-members.ts'
import { EtcdProcess } from '../../../src/host/etcd/etcd-process.ts'
import { createRegistryPointer, moveRegistryToEtcd, moveRegistryToFile } from '../../../src/host/etcd/registry-place.ts'
import { externalEtcdSettings, writeEtcdAccess } from '../../../src/host/peers/etcd-access.ts'
import { findMemberProcess, hasMemberData, memberFiles } from '../../../src/host/peers/etcd-member-folder.ts'
import { etcdClientUrl, etcdPeerUrl } from '../../../src/host/peers/machine.ts'
import { peerFiles, readCredentials, readMembership, writeMembership } from '../../../src/host/peers/membership.ts'
import { usesExternalEtcd, withEtcd } from '../../../src/host/peers/open-etcd.ts'
import { endLeftovers } from '../../../src/host/processes/leftovers.ts'
import { ProcessList } from '../../../src/host/processes/process-list.ts'
import { issuePeer } from '../../../src/system/crypto/certificates.ts'
import { readEtcdAccessFile } from '../../../src/system/etcd/etcd-access-file.ts'
import { isAlive } from '../../../src/system/process/processes.ts'
import { RegistryFile } from '../../../src/volume/registry/real-registry-file.ts'
import { update } from '../../../src/volume/registry/registry.ts'
import { until } from '../../support/harness/waiting.ts'
import { createTestHosts, type TestHost, testEtcdProgram } from '../../support/region/etcd-cluster.ts'

interface Host extends TestHost {
  readonly etcd: EtcdProcess
  readonly said: string[]
}

function withProcess(host: TestHost): Host {
  const said: string[] = []
  const etcd = new EtcdProcess({
    home: host.home,
    list: new ProcessList(host.home.state),
    say: (line) => said.push(line),
  })
  return { ...host, etcd, said }
}

/** Returns the HTTP status of a request, or the code of its error. */
const statusOf = (agent: Agent, url: string, body?: object): Promise<number | string | undefined> =>
  once(request(url, { agent, method: body ? 'POST' : 'GET' }).end(JSON.stringify(body)), 'response').then(
    ([response]) => once(response.resume(), 'end').then(() => response.statusCode),
    (error: NodeJS.ErrnoException) => error.code,
  )

describe('the members of etcd, from one to three and back', () => {
  const folder = mkdtempSync(join(tmpdir(), 'borealis-members-'))
  const earlierSetting = process.env.BOREALIS_ETCD
  let hosts: Host[]
  let first: Host
  let second: Host
  let third: Host
  before(async () => {
    process.env.BOREALIS_ETCD = await testEtcdProgram()
    hosts = (await createTestHosts(folder, 3)).map(withProcess)
    ;[first, second, third] = hosts as [Host, Host, Host]
  })
  after(async () => {
    await Promise.all(hosts.map(({ etcd }) => etcd.stop()))
    process.env.BOREALIS_ETCD = earlierSetting ?? ''
    rmSync(folder, { recursive: true, force: true })
  })

  /** Gives the membership to all homes, and to the processes of `running`. */
  async function setManagers(managers: Host[], running = hosts): Promise<void> {
    const machines = hosts.map((each) => ({ ...each.machine, isManager: managers.includes(each) }))
    for (const host of hosts) {
      const membership = { version: 1, self: host.machine.name, machines }
      writeMembership(host.home, membership)
      if (running.includes(host)) await host.etcd.update(membership)
    }
  }

  async function valueOn({ home }: Host): Promise<string | undefined> {
    const registry = RegistryFile.open(home.registry)
    try {
      return (
        await until(
          'the registry',
          () =>
            registry.get('a').then(
              (cell) => [cell],
              () => undefined,
            ),
          60_000,
        )
      )[0]?.value
    } finally {
      registry.close()
    }
  }

  const voters = async () =>
    (await withEtcd(first.home, (etcd) => currentMembers(etcd, { timeoutMs: 60_000 })))
      .filter(({ isLearner }) => !isLearner)
      .map(({ name }) => name)
      .sort()

  it('founds a cluster only when it is told to', async () => {
    await setManagers([first])
    await assert.rejects(withEtcd(first.home, (etcd) => etcd.get('a', { timeoutMs: 700 })))
    assert.equal(first.etcd.status().pid, null)
    await assert.rejects(foundEtcd(second.home), /only the single manager/)
    await foundEtcd(first.home)
  })

  it('founds it again after a crash that has left only the header of its log', async () => {
    await first.etcd.stop()
    const member = join(memberFiles(first.home).data, 'member')
    const [path = ''] = globSync(`${member}/wal/*.wal`)
    const log = readFileSync(path)
    const next = (at: number) => at + 8 + 8 * Math.ceil(log.readUInt32LE(at) / 8)
    writeFileSync(path, log.fill(0, next(next(next(0)))))
    rmSync(join(member, 'snap/db'))
    await setManagers([first])
    await foundEtcd(first.home, { timeoutMs: 20_000 })
    const registry = RegistryFile.open(first.home.registry)
    await registry.cas('a', 0, 'x')
    registry.close()
    await moveRegistryToEtcd(first.home)
    await foundEtcd(first.home)
    for (const { home } of [second, third]) createRegistryPointer(home)
    assert.equal(await valueOn(second), 'x')
    assert.deepEqual(
      ProcessList.read(first.home.state).map(({ kind }) => kind),
      ['etcd'],
    )
  })

  it('restarts a member that has ended', async () => {
    const pid = first.etcd.status().pid ?? assert.fail()
    process.kill(pid, 'SIGKILL')
    await until('another process', () => first.etcd.status().pid !== pid && first.etcd.status().state === 'running')
    assert.equal(await valueOn(first), 'x')
  })

  it('keeps the quorum when a new member does not start', async () => {
    await setManagers(hosts, [first, third])
    await assert.rejects(addEtcdMember(first.home, second.machine, { timeoutMs: 500 }), /host-2 did not join etcd/)
    assert.deepEqual(await voters(), ['host-1'])
  })

  it('adds members', async () => {
    await addEtcdMember(first.home, third.machine)
    await setManagers(hosts)
    for (const { machine } of hosts) await addEtcdMember(first.home, machine)
    assert.deepEqual(await voters(), ['host-1', 'host-2', 'host-3'])
    const states = async () =>
      (await etcdHealth(third.home))
        .map(({ state }) => state)
        .sort()
        .join()
    await until('healthy members', async () => (await states()) === 'follower,follower,leader')
  })

  it('revokes every certificate of a removed host, on both ports and on open connections', async (test) => {
    const { authorityCertificate: ca } = readCredentials(first.home)
    const authority = { certificate: ca, key: readFileSync(peerFiles(first.home).authorityKey, 'utf8') }
    /** Each client has a certificate of its own, as after a renewal, and sends the CA's unconstrained certificate along. */
    const clientOf = (name: string): Agent => {
      const { certificate, key } = issuePeer(authority, [name, '127.0.0.1'], { nowMs: Date.now(), days: 1 })
      const agent = new Agent({ cert: `${certificate}\n${ca}`, key, ca, keepAlive: true })
      test.after(() => agent.destroy())
      return agent
    }
    const accepts = async (agent: Agent, { machine }: Host): Promise<boolean[]> => {
      const clientPort = await statusOf(agent, `${etcdClientUrl(machine)}/v3/maintenance/status`, {})
      return [clientPort === 200, (await statusOf(agent, `${etcdPeerUrl(machine)}/members`)) === 200]
    }
    const open = clientOf('host-4')
    for (const host of hosts) assert.deepEqual(await accepts(open, host), [true, true])
    assert.equal(await first.etcd.renewTrust(), false)

    // More names than two bytes of a DER length can hold.
    const removed = ['host-4', ...Array.from({ length: 5000 }, (_, i) => `host-${100 + i}`)]
    for (const { home } of hosts) writeMembership(home, readMembership(home) ?? assert.fail(), removed)
    for (const host of hosts) {
      assert.deepEqual(await accepts(open, host), [true, true])
      assert.equal(await host.etcd.renewTrust(), true)
      await untilMemberWorks(first.home, host.machine)
      for (const agent of [open, clientOf('host-4')]) assert.deepEqual(await accepts(agent, host), [false, false])
      assert.deepEqual(await accepts(clientOf('host-40'), host), [true, true])
      assert.equal(await host.etcd.renewTrust(), false)
    }
    assert.equal(await valueOn(second), 'x')
  })

  it('removes no member that the quorum needs', async () => {
    await third.etcd.stop()
    assert.equal((await etcdHealth(first.home))[2]?.state, 'unreachable')
    await assert.rejects(removeEtcdMember(first.home, second.machine, { timeoutMs: 1 }), /did not leave/)
    assert.equal((await voters()).length, 3)
  })

  it('starts a member that has lost its data only after it was added again', async () => {
    rmSync(memberFiles(third.home).folder, { recursive: true })
    await setManagers(hosts)
    await until('a notice', () => third.said.some((line) => line.includes('no longer in')))
    assert.equal(hasMemberData(third.home), false)
    await removeEtcdMember(first.home, third.machine)
    await addEtcdMember(first.home, third.machine)
  })

  it('adds a removed member that still has its data', async () => {
    await removeEtcdMember(second.home, first.machine)
    await addEtcdMember(second.home, first.machine)
    assert.equal((await voters()).length, 3)
  })

  it('deletes the data of machines that are no longer managers', async () => {
    for (const { machine } of [second, third, third]) await removeEtcdMember(first.home, machine)
    await assert.rejects(removeEtcdMember(first.home, first.machine), /last member/)
    await setManagers([first])
    for (const { home, etcd } of [second, third])
      assert.deepEqual([existsSync(memberFiles(home).folder), etcd.status().pid], [false, null])
    assert.equal(await valueOn(second), 'x')
  })

  it('restores a backup after the loss of all data, with versions above all earlier ones', async () => {
    const [file, damaged] = [join(folder, 'backup'), join(folder, 'damaged')]
    const bytes = Buffer.of(0, 255, 128)
    await withEtcd(first.home, (etcd) =>
      etcd.txn({
        apply: [
          { put: 'control/bytes', value: bytes },
          { put: 'empty', value: '' },
        ],
      }),
    )
    await backUpEtcd(second.home, file)
    await assert.rejects(restoreEtcd(first.home, file), /does not replace/)
    writeFileSync(damaged, readFileSync(file).subarray(0, -1))
    await assert.rejects(restoreEtcd(first.home, damaged), /cannot be read as a backup/)
    const registry = RegistryFile.open(second.home.registry)
    const cell = async () => (await registry.get('a')) ?? assert.fail()
    try {
      for (let restores = 0; restores < 2; restores++) {
        for (let i = 0; i < 10; i++) await update(registry, 'a', () => `later ${i}`)
        const { version } = await cell()
        await first.etcd.stop()
        rmSync(memberFiles(first.home).folder, { recursive: true })
        await setManagers([first])
        await assert.rejects(foundEtcd(first.home), /restore a backup/)
        await restoreEtcd(first.home, file)
        assert.equal(await registry.cas('a', version, 'wrong'), false)
        assert.equal((await cell()).value, 'x')
        assert.ok((await cell()).version > version)
      }
    } finally {
      registry.close()
    }
    assert.deepEqual((await withEtcd(first.home, (etcd) => etcd.get('control/bytes')))?.value, bytes)
  })

  it('runs no member on a host whose settings name an external etcd', async () => {
    const [other] = (await createTestHosts(join(folder, 'other'), 1)).map(withProcess) as [Host]
    const [files, path] = [peerFiles(second.home), peerFiles(other.home).etcd]
    const settings = {
      BOREALIS_ETCD_URLS: `${etcdClientUrl(first.machine)}/, `,
      BOREALIS_ETCD_CERTIFICATE: files.certificate,
      BOREALIS_ETCD_KEY: files.key,
      BOREALIS_ETCD_AUTHORITY: files.authorityCertificate,
    }
    assert.throws(() => externalEtcdSettings({ ...settings, BOREALIS_ETCD_URLS: 'http://127.0.0.1' }), /list of URLs/)
    assert.throws(() => externalEtcdSettings({ ...settings, BOREALIS_ETCD_KEY: '' }), /BOREALIS_ETCD_KEY must be/)
    const managed = readEtcdAccessFile(path)
    writeEtcdAccess(path, managed, settings)
    assert.equal(usesExternalEtcd(other.home), false)
    rmSync(path)
    writeEtcdAccess(path, managed, settings)
    const membership = { version: 2, self: other.machine.name, machines: [other.machine] }
    writeMembership(other.home, membership)
    await other.etcd.update(membership)
    await foundEtcd(other.home)
    await addEtcdMember(other.home, other.machine)
    createRegistryPointer(other.home)
    assert.deepEqual([other.etcd.status().state, await voters(), await valueOn(other)], ['stopped', ['host-1'], 'x'])
  })

  it('adopts a running member, which also ends with the leftovers of a home', async () => {
    const pid = first.etcd.status().pid ?? assert.fail()
    const next = withProcess(first)
    await next.etcd.update({ version: 1, self: first.machine.name, machines: [first.machine] })
    await until('the adoption', () => next.etcd.status().state === 'running')
    assert.deepEqual([await next.etcd.renewTrust(), next.etcd.status().pid], [false, pid])
    assert.equal(await endLeftovers(first.home), 1)
    assert.equal(isAlive(pid), false)
    await Promise.all([next.etcd.stop(), first.etcd.stop()])
  })

  it('keeps the last data until the registry is back in its file', async () => {
    await first.etcd.update(undefined)
    assert.equal(hasMemberData(first.home), true)
    await setManagers([first])
    await valueOn(first)
    await moveRegistryToFile(first.home)
    await first.etcd.update(undefined)
    assert.deepEqual(
      [hasMemberData(first.home), findMemberProcess(first.home), await valueOn(first)],
      [false, undefined, 'x'],
    )
  })
})
