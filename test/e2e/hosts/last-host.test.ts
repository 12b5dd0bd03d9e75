// e2e: release, alone
/** Two of three hosts are lost for good, after the third has fallen behind. The region continues there, and grows again. */

import assert from 'node:assert/strict'
import { existsSync, globSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import { RDS } from '@aws-sdk/client-rds'
import { until } from '../../support/harness/waiting.ts'
import { announcedMs, commitAcrossSeconds, createLedger, type HostsLedger } from '../../support/hosts/hosts-ledger.ts'
import { HostsRegion, isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'
import { apiOf } from '../../support/hosts/outside-machine.ts'
import { WriterSessions } from '../../support/hosts/writer-sessions.ts'

const CLUSTERS = ['demo', 'early'] as const
const OFF = ['--hosts-off', 'host-1,host-2']
/** The log has the time once a second, and the machine may be busy. */
const ANNOUNCED_EARLY_MS_MAX = 5000

describe('the last host of three', { skip: await hostsProblem() }, () => {
  let region: HostsRegion
  let last: RegionHost
  let store = ''
  let behindSinceMs = 0
  let output = ''
  let hasFailed = false
  const ledgers = new Map<string, HostsLedger>()

  const eachLedger = (work: (ledger: HostsLedger) => unknown) => Promise.all([...ledgers.values()].map(work))
  const recover = (...args: string[]) => last.borealis('host', 'recover', '--memory-mib', '256', ...args)
  const bases = (): string[] => globSync('archives/*/*/base-*', { cwd: store })
  /** Each step needs the ones before. */
  const step = (name: string, body: () => Promise<void>) => it(name, (test) => (hasFailed ? test.skip() : body()))

  before(async () => {
    region = await HostsRegion.create(5)
    last = region.host(3)
    const first = region.host(1)
    store = join(first.home.root, 'store')
    mkdirSync(store)
    // The announced times are compared with the clock of this process.
    for (const { home } of region.hosts)
      Object.assign(home.environment, { NODE_OPTIONS: '', BOREALIS_BACKUP_STORE: store })
    await first.up('--no-demo')
    await region.grow([region.host(2), last])
    await first.borealis('cluster', 'create', 'demo', '--zone', 'a')
    await first.borealis('cluster', 'branch', 'demo', 'early')
    for (const name of CLUSTERS) {
      const { connect } = await WriterSessions.of(first, { connectMsMax: 3000, answerMsMax: 5000 }, name)
      ledgers.set(name, await createLedger(connect, first))
    }
    await until('both clusters have a base backup', () => bases().length >= 2, SETTLE_MS_MAX)
  })
  afterEach((context) => {
    if (context.passed || hasFailed) return
    hasFailed = true
    console.log(output, region.logs())
  })
  after(async () => {
    await eachLedger((ledger) => ledger.stop())
    await region?.[Symbol.asyncDispose]()
  })

  step('falls behind while the others commit, and is not recovered while they respond', async () => {
    await assert.rejects(recover(...OFF), /this host is running/)
    const { storageNodes } = await last.statusWhen('the region is complete', isComplete)
    await eachLedger((ledger) => ledger.runOn(region.host(1)))
    await eachLedger(commitAcrossSeconds)
    behindSinceMs = Date.now()
    process.kill(storageNodes.find(({ machine }) => machine === 'host-3')!.pid!, 'SIGSTOP')
    await eachLedger(commitAcrossSeconds)
    await eachLedger((ledger) => ledger.stop())
    // The pin of this clone tells host-3, through etcd, that its copy of demo is behind.
    await region.host(1).borealis('cluster', 'branch', 'demo', 'late')
    await region.host(1).borealis('maintenance', 'on')
    await last.machine.powerOff()
    await last.machine.powerOn()
    await assert.rejects(recover(...OFF), /other hosts still respond \(host-1, host-2\)/)
  })

  step('changes nothing while it is only cut off, or until the lost hosts and clusters are confirmed', async () => {
    const membership = () => readFileSync(join(last.home.root, 'region/peers/membership.json'), 'utf8')
    const before = membership()
    await region.network.cut(last.machine)
    // An operator's shell may lack the settings of the service.
    Object.assign(last.home.environment, { BOREALIS_BACKUP_STORE: undefined })
    await assert.rejects(recover(...OFF, '--give-up', 'late'), /other hosts still run the region, and/)
    Object.assign(last.home.environment, { BOREALIS_BACKUP_STORE: store })
    await Promise.all([1, 2].map((number) => region.host(number).machine.powerOff()))
    await region.network.heal()
    await assert.rejects(recover('--hosts-off', 'host-1'), /must name all other hosts of the region: host-1,host-2/)
    await assert.rejects(recover(...OFF), /nothing was changed.*--hosts-off host-1,host-2 --give-up late/)
    assert.equal(membership(), before)
    assert(!existsSync(join(last.home.root, 'region/peers/restore')))
  })

  step('is recovered after an interruption, with all rows from before the announced times', async () => {
    output = await recover(...OFF, '--give-up', 'late', '--no-start')
    assert.match(output, /^late: cannot be recovered/m)
    assert.deepEqual(output.match(/^\w+(?=:.*\n +it continues on a new volume)/gm), ['demo'])
    const interrupted = recover(...OFF, '--give-up', 'late').catch(() => 'interrupted')
    await until('etcd is being founded', () => last.home.processes('--initial-cluster-state').length > 0, SETTLE_MS_MAX)
    await last.machine.powerOff()
    assert.equal(await interrupted, 'interrupted')
    await last.machine.powerOn()
    assert.match(await recover(...OFF, '--give-up', 'late'), /continuing the restore[\s\S]*runs on host-3 alone/)
    for (const [name, ledger] of ledgers) {
      const timeMs = announcedMs(output, name)
      assert(behindSinceMs - timeMs < ANNOUNCED_EARLY_MS_MAX, `${name} is ${behindSinceMs - timeMs} ms too early`)
      assert((await ledger.check(last, { completeUntilMs: timeMs })) > 0, 'the host was behind')
      ledger.runOn(last)
    }
    await eachLedger((ledger) => ledger.commits(2))
    await eachLedger((ledger) => ledger.stop())
  })

  step('refuses a lost host that comes back', async () => {
    const first = region.host(1)
    await first.machine.powerOn()
    await assert.rejects(first.up(), /host-1 was removed from its region/)
    assert.deepEqual(first.home.processes(), [])
  })

  step('grows to three hosts with six copies, and backs up again', async () => {
    const token = await last.borealis('host', 'invite')
    for (const number of [4, 5]) await region.host(number).join(token)
    await eachLedger((ledger) => ledger.runOn(last))
    const { machines, clusters, storageNodes } = await last.statusWhen('the region is complete', isComplete)
    assert.deepEqual(
      machines.map(({ name, manager }) => [name, manager !== null]),
      ['host-3', 'host-4', 'host-5'].map((name) => [name, true]),
    )
    assert.deepEqual([clusters.map(({ name }) => name), storageNodes.length], [CLUSTERS, 6])
    await eachLedger((ledger) => ledger.commits(2))
    await eachLedger((ledger) => ledger.stop())
    await eachLedger((ledger) => ledger.check(last))
    for (const name of CLUSTERS) await last.borealis('volume', 'check', name)
    const isNew = (path: string): boolean => Number(path.split('-').at(-1)) > behindSinceMs + ANNOUNCED_EARLY_MS_MAX
    const volumesBackedUp = () =>
      new Set(
        bases()
          .filter(isNew)
          .map((path) => path.split('/')[2]),
      )
    await until('both clusters have a new base backup', () => volumesBackedUp().size >= 2, SETTLE_MS_MAX)
    const { Events = [] } = await new RDS(await apiOf(last)).describeEvents({ SourceType: 'db-cluster' })
    const recovered = Events.filter(({ Message }) => Message?.includes(' recovered '))
    assert.deepEqual(recovered.map((each) => each.SourceIdentifier).sort(), [...CLUSTERS, 'late'])
  })
})
