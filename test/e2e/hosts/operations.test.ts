// e2e: release, alone
/** Three hosts are upgraded one by one under load, and then lose etcd twice (docs/operate/running-hosts.md). */
import assert from 'node:assert/strict'
import { chmodSync, cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { type HostsLedger, startLedger } from '../../support/hosts/hosts-ledger.ts'
import { isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts, writerOf } from '../../support/hosts/loaded-hosts.ts'

const ROOT = join(import.meta.dirname, '../../..')
const NEXT_VERSION = '999.0.0'

/** Copies this build, and lets the copy announce the next version of each protocol between hosts. */
function createNextBuild(folder: string): void {
  for (const name of ['src', 'package.json']) cpSync(join(ROOT, name), join(folder, name), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const patch = (file: string, pattern: RegExp, replace: (found: string) => string): void => {
    const text = readFileSync(join(folder, file), 'utf8')
    assert.match(text, pattern)
    writeFileSync(join(folder, file), text.replace(pattern, replace))
  }
  const next = (version: string) => `${Number(version) + 1}`
  patch('src/host/peers/peer-protocol.ts', /(?<=PEER_VERSION = )\d+/, next)
  patch('src/host/remote/agent-messages.ts', /(?<=AGENT_PROTOCOL = )\d+/, next)
  patch('package.json', /(?<="version": ")[^"]+/, () => NEXT_VERSION)
}

describe('running three hosts', { skip: await hostsProblem() }, async () => {
  let folder: string
  const region = await suiteHosts(3)
  let ledger: HostsLedger
  const file = (name: string) => join(folder, name)
  const runNext = ({ machine, home }: RegionHost, ...args: string[]) =>
    machine.run([process.execPath, file('src/cli/main.ts'), ...args], {
      env: home.environment,
      timeout: 2 * SETTLE_MS_MAX,
    })
  /** A busy machine may restart an instance meanwhile. The command reports that, and the host runs. */
  const start = (host: RegionHost, ...args: string[]) =>
    runNext(host, ...args, '--memory-mib', '256').catch((error) => assert.match(error.message, /the region is up/))
  const upNext = (host: RegionHost) => start(host, 'up', '--detach')

  async function recovers(): Promise<void> {
    await region.host(1).statusWhen('the region is complete', isComplete)
    await until('three members vote', async () => /^borealis_etcd_voters 3$/m.test(await metrics()), SETTLE_MS_MAX)
    await ledger.progress(...region.hosts)
    await ledger.check(region.host(2))
  }

  const metrics = () => region.host(2).metrics().catch(String)

  function destroyMember({ home }: RegionHost): void {
    const members = home.processes('--initial-cluster-state')
    for (const pid of members) process.kill(pid, 'SIGSTOP')
    rmSync(join(home.root, 'region/peers/etcd'), { recursive: true })
    for (const pid of members) process.kill(pid, 'SIGKILL')
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'borealis-next-'))
    chmodSync(folder, 0o755)
    createNextBuild(folder)
    const [first, second, third] = [region.host(1), region.host(2), region.host(3)]
    await first.up('--readers', '1')
    ledger = await startLedger(first)
    const token = await first.borealis('host', 'invite', '--address', first.machine.address)
    await first.borealis('host', 'backup', file('alone'))
    await second.borealis('host', 'join', token, '--address', second.machine.address, '--no-start')
    await until('nothing runs', () => second.machine.pids().length === 0)
    await second.up()
    await region.grow([third])
    ledger.runOn(second, third)
    await third.statusWhen('the reader has moved', ({ instances }) => instances[1]?.machine === 'host-2')
    await recovers()
    await third.borealis('host', 'backup', file('before'))
    await third.borealis('volume', 'replace-node', 'b3')
  })
  afterEach((t) => {
    t.diagnostic(`longest time without a commit: ${Math.round(ledger.longestGapMs)} ms`)
    ledger.longestGapMs = 0
  })
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('have gauges for alerts', async () => {
    const isSafe = async () => /^borealis_host_loss_stops_writes 0$/m.test(await metrics())
    await until('all copies are ready', isSafe, SETTLE_MS_MAX)
    const text = await metrics()
    assert.match(text, /^borealis_host_silent\{host="host-3"\} 0$/m)
    assert.match(text, /^borealis_host_certificate_days\{host="host-3"\} (89|90)\b/m)
    assert.match(text, /^borealis_etcd_bytes [1-9]/m)
  })

  it('are upgraded one by one, and hand the writer over before they stop', async () => {
    ledger.longestGapMs = 0
    // The earlier manager leads a later host first, and a later manager leads an earlier host afterwards.
    for (const [count, host] of [3, 1, 2].map((number) => region.host(number)).entries()) {
      const hadWriter = writerOf(await host.home.status()).machine === host.machine.name
      await host.borealis('down')
      if (hadWriter) assert.match(host.home.logs(), /failing over: demo/)
      await ledger.progress(...region.others(host))
      await upNext(host)
      await recovers()
      await host.statusWhen(
        'the versions are listed',
        ({ machines }) => machines.filter(({ version }) => version === NEXT_VERSION).length === count + 1,
      )
    }
  })

  it('restore a backup from before failovers and moved copies, and take back a member with old data', async () => {
    const [first, second, third] = [region.host(1), region.host(2), region.host(3)]
    await assert.rejects(runNext(third, 'host', 'restore', file('before')), /this host is running/)
    await third.borealis('down')
    await assert.rejects(runNext(third, 'host', 'restore', file('before')), /etcd works on host-1 and host-2/)
    for (const host of [first, second]) destroyMember(host)
    await first.borealis('down')
    rmSync(join(first.home.root, 'region/peers/etcd-backup.gz'))
    await assert.rejects(runNext(first, 'host', 'restore'), /host-1 has no data of etcd/)
    await assert.rejects(runNext(first, 'host', 'restore', file('package.json')), /cannot be read as a backup/)
    await start(first, 'host', 'restore', file('before'))
    await ledger.progress(first, second)
    await upNext(third)
    await recovers()
  })

  it('refuse a backup from before hosts joined, and continue from the last member at the next start', async () => {
    const last = region.host(3)
    for (const host of region.others(last)) destroyMember(host)
    await last.borealis('down')
    await assert.rejects(runNext(last, 'host', 'restore', file('alone')), /hosts have joined or left since/)
    await runNext(last, 'host', 'restore', '--no-start')
    assert.ok(readdirSync(join(last.home.root, 'region/peers')).some((name) => name.startsWith('etcd.before-')))
    await upNext(last)
    await recovers()
    await runNext(last, 'volume', 'check', 'demo')
  })
})
