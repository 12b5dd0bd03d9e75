// e2e: release, alone
/** A region on an etcd that its user runs, on a fourth machine. That loses its data in the end. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { before, describe, it } from 'node:test'
import { etcdArguments } from '../../../src/host/etcd/etcd-options.ts'
import { ETCD_ENVIRONMENT } from '../../../src/host/etcd/etcd-program.ts'
import { etcdClientUrl, etcdPeerUrl } from '../../../src/host/peers/machine.ts'
import { peerFiles, writeCredentials } from '../../../src/host/peers/membership.ts'
import { until } from '../../support/harness/waiting.ts'
import { type HostsLedger, startLedger } from '../../support/hosts/hosts-ledger.ts'
import { isComplete, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { credentialsOf, machineAt } from '../../support/hosts/machines.ts'
import { testEtcdProgram } from '../../support/region/etcd-cluster.ts'

describe("a region on the user's own etcd", { skip: await hostsProblem() }, async () => {
  const region = await suiteHosts(4)
  const [first, second, third, server] = [region.host(1), region.host(2), region.host(3), region.host(4)]
  let ledger: HostsLedger
  const etcd = () => ({ peers: join(server.home.root, 'etcd'), machine: machineAt(4, server.machine.address, 2378) })
  const invite = () => first.borealis('host', 'invite', '--address', first.machine.address)

  function call(path: string, body: object): Promise<string> {
    const { certificate, key, authorityCertificate } = peerFiles(etcd())
    const tls = ['--cert', certificate, '--key', key, '--cacert', authorityCertificate, '--noproxy', '*']
    const url = `${etcdClientUrl(etcd().machine)}/v3/${path}`
    return server.machine.run(['curl', '--fail', '--silent', ...tls, '--data', JSON.stringify(body), url])
  }

  async function startEmptyEtcd(...options: string[]): Promise<void> {
    const { peers, machine } = etcd()
    await server.machine.kill()
    rmSync(join(peers, 'etcd'), { recursive: true, force: true })
    const members = [{ name: machine.name, peerUrl: etcdPeerUrl(machine) }]
    const args = [...etcdArguments({ peers }, machine, { state: 'new', members }), ...options]
    const env = { PATH: process.env.PATH, ...ETCD_ENVIRONMENT }
    server.machine.spawn([await testEtcdProgram(), ...args], { stdio: 'ignore', env })
    await until('etcd answers', () => call('kv/range', { key: btoa('any') }).catch(() => false), SETTLE_MS_MAX)
  }

  before(async () => {
    mkdirSync(etcd().peers)
    writeCredentials(etcd(), credentialsOf(etcd().machine))
    const files = peerFiles(etcd())
    for (const { home } of [first, second, third])
      Object.assign(home.environment, {
        BOREALIS_ETCD: '/nowhere',
        BOREALIS_ETCD_URLS: etcdClientUrl(etcd().machine),
        BOREALIS_ETCD_CERTIFICATE: files.certificate,
        BOREALIS_ETCD_KEY: files.key,
        BOREALIS_ETCD_AUTHORITY: files.authorityCertificate,
      })
    await first.up()
    ledger = await startLedger(first)
  })

  it('stays a single machine while that etcd is away, has keys or refuses large values', async () => {
    await assert.rejects(invite(), /BOREALIS_ETCD_URLS cannot be used/)
    await startEmptyEtcd('--max-request-bytes=1572864')
    await assert.rejects(invite(), /needs --max-request-bytes/)
    await call('kv/put', { key: btoa('other/program'), value: btoa('1') })
    await assert.rejects(invite(), /must be empty.*"other\/program"/)
    assert(!existsSync(join(first.home.root, 'region/peers')))
    await ledger.progress(first)
  })

  it('admits only machines that name it', async () => {
    await startEmptyEtcd()
    const token = await invite()
    await assert.rejects(server.join(token), /set BOREALIS_ETCD_URLS as on the other hosts/)
    await region.grow([second, third])
    ledger.runOn(third)
    await ledger.progress(first, third)
    for (const { home } of [first, second, third]) assert.deepEqual(home.processes('--initial-cluster-state'), [])
  })

  it('is restored from the backup of a standby manager, with a cluster that is later than any other backup', async () => {
    const earlier = join(server.home.root, 'backup.gz')
    await third.borealis('host', 'backup', earlier)
    await third.borealis('cluster', 'branch', 'demo', 'later', '--zone', 'a')
    await third.borealis('psql', 'later', '-c', 'CREATE TABLE kept AS SELECT 7 AS id')
    const [mirror, createdMs] = [join(second.home.root, 'region/peers/etcd-backup.gz'), Date.now()]
    await until('it is copied', () => statSync(mirror).mtimeMs > createdMs, SETTLE_MS_MAX)
    await startEmptyEtcd()
    await ledger.progress(first, third)

    await second.borealis('down')
    await assert.rejects(second.borealis('host', 'restore', earlier), /was created since.*name no file/)
    await second.borealis('host', 'restore', '--memory-mib', '256')
    await third.statusWhen('the region is complete', isComplete)
    assert.equal(await third.borealis('psql', 'later', '-Atc', 'TABLE kept'), '7')
    await ledger.progress(first, third)
    await ledger.check(second)
  })
})
