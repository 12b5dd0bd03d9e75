// e2e: release
/** A suspended region is restored elsewhere, and then wakes up. Afterwards its successor is lost too. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { mysqlProblem } from '../../support/engines/mysql-packages.ts'
import { type BackedUpCluster, backedUpCluster } from '../../support/hosts/hosts-ledger.ts'
import { type RegionHost, skewedClock } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { eventually } from '../../support/hosts/outside-machine.ts'

/** Each host's clock is ahead of that of the host before, which shortens the wait for the heartbeat. */
const SKEW_MS = 40_000

describe('a region that was restored elsewhere', {
  skip: (await hostsProblem()) || ((await mysqlProblem()) ?? false),
}, async () => {
  let store: string
  const region = await suiteHosts(3)
  let demo: BackedUpCluster
  let multi: BackedUpCluster

  const restoreOn = (host: RegionHost): Promise<string> => {
    const keyFile = homeAt(region.host(1).home.root).rootKey
    return host.borealis('region', 'restore', '--from', store, '--key-file', keyFile, '--memory-mib', '256')
  }

  before(async () => {
    store = mkdtempSync(join(tmpdir(), 'borealis-replaced-'))
    for (const [i, { home }] of region.hosts.entries())
      Object.assign(home.environment, { BOREALIS_BACKUP_STORE: store, ...skewedClock(i * SKEW_MS) })
    const old = region.host(1)
    await old.up('--copies', '1', '--readers', '0')
    await old.borealis('proxy', 'create', 'demo')
    demo = await backedUpCluster(old, 'demo')
    demo.ledger.runOn(old)
    await old.borealis('cluster', 'create', 'multi', '--engine', 'mysql', '--writers', '2')
    multi = await backedUpCluster(old, 'multi')
    multi.ledger.runOn(old)
    await old.borealis('cluster', 'branch', 'demo', 'copy')
    await old.borealis('snapshot', 'create', 'demo', 'monday')
    await old.borealis('cluster', 'stop', 'copy')
    await Promise.all([demo, multi].map((each) => each.untilBackedUp(old, 0)))
    await old.statusWhen('all have a backup', ({ clusters }) => clusters.every(({ backup }) => backup?.latest != null))
    await Promise.all([demo.ledger.stop(), multi.ledger.stop()])
  })
  after(async () => {
    await Promise.all([demo?.ledger.stop(), multi?.ledger.stop()])
    rmSync(store, { recursive: true, force: true })
  })

  it('has its multi-master cluster, its proxy, and its stopped clone', async () => {
    const [old, next] = [region.host(1), region.host(2)]
    old.machine.freeze()
    const output = await restoreOn(next)
    console.log(output)
    for (const ledger of [demo, multi]) await ledger.check(next, output, 0)
    const { clusters, instances, copies } = await next.statusWhen('the clone is stopped', ({ clusters }) =>
      clusters.some(({ name, status }) => name === 'copy' && status === 'stopped'),
    )
    assert.deepEqual([clusters.map(({ name }) => name), copies], [['copy', 'demo', 'multi'], 1])
    assert.equal(instances.filter(({ cluster, state }) => cluster === 'multi' && state === 'available').length, 2)
    await next.statusWhen('the proxy listens', ({ pools }) => pools?.[0]?.state === 'available')
    const url = await next.borealis('proxy', 'url', 'demo')
    assert.equal(await next.borealis('psql', 'demo', '-d', url, '-XAtqc', 'SELECT count(*) > 0 FROM hosts.ledger'), 't')
    await next.statusWhen('it has connected', ({ pools }) => (pools?.[0]?.connections ?? 0) > 0)
    await next.borealis('cluster', 'delete', 'multi')
  })

  it('cannot change the backups when it returns, nor after a restart', async () => {
    const [old, next] = [region.host(1), region.host(2)]
    demo.ledger.runOn(next)
    old.machine.thaw()
    await eventually('a write of the old region', () =>
      demo.sessions.query(old, 'INSERT INTO hosts.ledger VALUES (1000000)'),
    )
    await old.borealis('snapshot', 'delete', 'monday', '--no-wait')
    const isRefused = (what: string) =>
      old.statusWhen(what, ({ snapshotsProblem: problem }) =>
        new RegExp(`${what}[^;]*: another copy of this region`).test(problem ?? ''),
      )
    await isRefused('deleting snapshot monday')
    await isRefused('saving the records')
    await old.borealis('cluster', 'stop', 'multi')
    await old.borealis('down')
    await old.up()
    await isRefused('opening the backup store')
    await next.borealis('snapshot', 'check', 'monday')
  })

  it('does not disturb the restore of its successor', async () => {
    const [next, last] = [region.host(2), region.host(3)]
    await demo.untilBackedUp(next, SKEW_MS)
    await demo.ledger.stop()
    await next.machine.powerOff()
    const output = await restoreOn(last)
    console.log(output)
    await demo.check(last, output, SKEW_MS)
    await last.borealis('cluster', 'start', 'copy')
    assert.equal(await last.borealis('psql', 'copy', '-XAtqc', 'SELECT count(*) > 0 FROM hosts.ledger'), 't')
    await last.borealis('snapshot', 'check', 'monday')
  })
})
