/** A time that was trimmed from an encrypted cluster's volume gives the right rows in every way, on six copies. */

import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, it } from 'node:test'
import { homeAt } from '../../../src/host/home/home.ts'
import { listVolumes } from '../../../src/volume/records/registry-cells.ts'
import { RegistryFile } from '../../../src/volume/registry/real-registry-file.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'
import { HistoryCluster, type Mark, slowly } from '../../support/region/history-cluster.ts'
import { RegionHome } from '../../support/region/region-home.ts'

export function historyBudgetSuite(engine: 'postgres' | 'mysql'): void {
  let store: string
  let home: RegionHome
  let shop: HistoryCluster
  let first: Mark
  let second: Mark

  const named = (name: string) => new HistoryCluster(home, name, engine)
  const enginePids = async () => (await home.status()).instances.map(({ enginePid }) => enginePid)

  async function refused(reason: RegExp, ...args: readonly string[]): Promise<void> {
    const { status, output } = await home.borealis(...args)
    assert.notEqual(status, 0, output)
    assert.match(output, reason)
  }

  before(async () => {
    store = mkdtempSync(join(tmpdir(), 'borealis-store-'))
    // Small layers, so that trimmed history is really collected.
    home = await RegionHome.make(['--no-demo', '--memory-mib', '256', '--set', 'flushBytes=2MiB'])
    home.environment.BOREALIS_BACKUP_STORE = store
    await home.up()
    await home.succeeds('cluster', 'create', 'shop', '--engine', engine, '--readers', '1')
    shop = named('shop')
    await shop.createTables()
  })
  afterEach((t) => {
    if (!t.passed) console.log(home.logs().slice(-4000))
  })
  after(async () => {
    await home?.[Symbol.asyncDispose]()
    rmSync(store, { recursive: true, force: true })
  })

  it('gives a new cluster a budget, and checks another one', async () => {
    assert.ok((await home.status()).clusters[0]?.kmsKey)
    assert.ok(Number((await shop.history()).budgetBytes) >= 2 ** 30)
    await refused(/from 16 MiB/, 'cluster', 'modify', 'shop', '--history-budget', '5')
    await refused(/use a size/, 'cluster', 'modify', 'shop', '--history-budget', 'much')
    await refused(/cannot be combined/, 'cluster', 'modify', 'shop', '--history-budget', 'auto', '--ttl', '1h')
    await home.succeeds('cluster', 'modify', 'shop', '--history-budget', '16MiB')
  })

  it('trims without restarting an instance, and still offers the trimmed times', async () => {
    const pids = await enginePids()
    first = await shop.mark()
    await shop.write(30)
    await shop.untilTrimmed(first)
    assert.deepEqual(await enginePids(), pids)
    assert.ok((await shop.earliest()) < first.time)
    assert.match(await home.succeeds('status'), /^shop +\S+Z +\d+ MiB +16 MiB/m)
    const metrics = await (await fetch(`http://${(await home.status()).api}/metrics`)).text()
    assert.match(metrics, /^borealis_history_budget_bytes\{cluster="shop"\} 16777216$/m)
    assert.match(metrics, /^borealis_storage_node_compaction_backlog_bytes\{node="a1",kind="garbage"\} \d+$/m)
    assert.match(await home.succeeds('status'), /^a1 .*:\d+ +\d+ MiB +\d/m)
  })

  it('names the restore where a command needs the volume', async () => {
    const advice = new RegExp(`borealis cluster clone shop NEW --at ${first.time}`)
    await refused(advice, 'backtrack', 'shop', first.time)
    await refused(advice, 'diff', 'shop', '--from', first.time)
    await refused(advice, 'volume', 'mount', 'shop', mkdtempSync(join(home.root, 'mount-')), '--at', first.time)
  })

  it('queries a trimmed time and the earliest one, and removes the copies', async () => {
    assert.equal(await shop.rows(first.time), first.rows)
    assert.equal(await shop.sql('SELECT 7', await shop.earliest()), '7')
    const registry = RegistryFile.open(homeAt(home.root).registry)
    await slowly('one volume is left', async () => (await listVolumes(registry)).length === 1).finally(() =>
      registry.close(),
    )
  })

  it('restores a trimmed time with the API', async () => {
    const restored = { DBClusterIdentifier: 'restored' }
    const source = { SourceDBClusterIdentifier: 'shop', RestoreToTime: new Date(first.time) }
    await home.api((rds) => rds.restoreDBClusterToPointInTime({ ...restored, ...source }))
    await home.succeeds('instance', 'create', 'restored')
    assert.equal(await named('restored').rows(), first.rows)
    await home.deleteCluster('restored')
  })

  it('trims nothing while the store is away, and then across a failover and a backtrack', async () => {
    const rows = await shop.rows()
    await home.succeeds('failover', 'shop')
    assert.equal(await shop.rows(), rows)
    renameSync(store, `${store}-away`)
    let rewound: Mark
    try {
      const target = await shop.mark()
      rewound = await shop.mark()
      await shop.write(30)
      await slowly('status reports it', async () => /shop exceeds its budget/.test(await home.succeeds('status')))
      await refused(/only the backup store has/, 'cluster', 'branch', 'shop', 'none', '--at', first.time)
      await home.succeeds('backtrack', 'shop', target.time)
      assert.equal(await shop.rows(), target.rows)
    } finally {
      renameSync(`${store}-away`, store)
    }
    second = await shop.mark()
    await shop.write(30)
    await shop.untilTrimmed(second)
    assert.ok((await shop.earliest()) < first.time)
    for (const { time, rows } of [rewound, second]) assert.equal(await shop.rows(time), rows)
  })

  it('clones a trimmed time; the clone has its own budget, and can be reset', async () => {
    assert.match(await home.succeeds('cluster', 'branch', 'shop', 'copy', '--at', first.time), /of shop at 2\S+Z is/)
    const copy = named('copy')
    assert.equal(await copy.rows(), first.rows)
    await home.succeeds('cluster', 'modify', 'copy', '--history-budget', '16MiB')
    await slowly('it is backed up', async () => (await home.status()).clusters.every(({ backup }) => backup !== null))
    const own = await copy.mark()
    await copy.write(30)
    await copy.untilTrimmed(own)
    assert.equal(await copy.rows(own.time), own.rows)
    await home.succeeds('cluster', 'reset', 'copy')
    assert.equal(await copy.rows(), await shop.rows())
    await home.deleteCluster('copy')
  })

  it('no longer offers trimmed times when the region runs without the store', async () => {
    await home.down()
    home.environment.BOREALIS_BACKUP_STORE = 'none'
    await home.up()
    await slowly('the earliest time moves', async () => (await shop.earliest()) > second.time)
    await refused(/needs a backup store/, 'cluster', 'modify', 'shop', '--history-budget', 'auto')
    await refused(/cluster clone shop NEW --at/, 'diff', 'shop', '--from', first.time)
  })

  it('offers the times before the backtrack again when the region returns to its store', async () => {
    await home.down()
    home.environment.BOREALIS_BACKUP_STORE = store
    await home.up()
    await slowly('the earliest time moves back', async () => (await shop.earliest()) < first.time)
  })

  it('repairs the backup when a query finds it corrupt, and no longer offers its trimmed times', async () => {
    const paths = readdirSync(join(store, 'data'), { recursive: true, encoding: 'utf8' }).map((key) =>
      join(store, 'data', key),
    )
    // Indexes are smaller than chunks.
    for (const path of paths.filter((each) => statSync(each).size > 100_000)) writeFileSync(path, '')
    await assert.rejects(shop.rows(second.time), /cannot be restored from the backup store/)
    await slowly('it is repaired', async () => (await clusterEvents(home, 'shop', 'backupRepaired')).length > 0)
    await slowly('the earliest time moves', async () => (await shop.earliest()) > second.time)
    await assert.rejects(shop.rows(second.time))
    const { backup } = (await home.status()).clusters.find(({ name }) => name === 'shop') ?? assert.fail()
    assert.ok(Date.parse(backup?.earliest ?? '') > new Date(second.time).getTime())
    assert.match(await home.succeeds('status'), /warning: backups to .*the backup of shop was found corrupt at/s)
    await home.succeeds('backup', 'verify', 'shop')
    assert.equal((await clusterEvents(home, 'shop', 'backupDamaged')).length, 1)
  })
}
