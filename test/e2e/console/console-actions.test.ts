// e2e: release
/**
 * Carries out every action of the console by clicks in Chromium, on a serverless cluster that it creates, and checks each result
 * outside of the page. `--engine MySQL` chooses the other engine; `--folder` receives screenshots.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import { parseArgs } from 'node:util'
import { chromiumProblem, launchChromium } from '../../support/console/chromium.ts'
import { ConsoleTab } from '../../support/console/console-tab.ts'
import { runSql } from '../../support/console/console-views.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { proxyUrl, queryUrl } from '../../support/pool/proxy-urls.ts'
import { RegionHome } from '../../support/region/region-home.ts'

const { values } = parseArgs({
  options: { engine: { type: 'string', default: 'PostgreSQL' }, folder: { type: 'string' } },
})
const [PARAMETER, VALUE] = values.engine === 'MySQL' ? ['lock_wait_timeout', '77'] : ['default_statistics_target', '77']

type Scene = (tab: ConsoleTab, home: RegionHome) => Promise<void>

const clusterOf = (home: RegionHome, DBClusterIdentifier: string) =>
  home.api(async (rds) => (await rds.describeDBClusters({ DBClusterIdentifier })).DBClusters?.[0] ?? {})

async function sql(tab: ConsoleTab, statement: string, expected: string | RegExp): Promise<void> {
  await tab.visit('clusters/shop/sql')
  await runSql(tab, statement)
  await tab.sees(expected, tab.page.locator('section[aria-live]'))
}

/** Opens an action's dialog, fills it in, and waits for its end. */
async function act(tab: ConsoleTab, path: string, button: string, title: string, fields: Record<string, string> = {}) {
  await tab.visit(path)
  await tab.button(button).click()
  for (const [label, value] of Object.entries(fields)) await tab.field(new RegExp(`^${label}`)).fill(value)
  await tab.submit()
  return tab.completion(title)
}

const SCENES: Readonly<Record<string, Scene>> = {
  async create(tab, home) {
    await tab.button('Create cluster').click()
    await tab.field('Name').fill('<b>shop')
    await tab.button('Create').click()
    assert.equal(await tab.field('Name').and(tab.page.locator(':invalid')).count(), 1)
    await tab.field('Engine').selectOption({ label: values.engine })
    await tab.field('Instance class').selectOption('db.serverless')
    const fields = { Name: 'shop', 'First database (optional)': 'shop', Readers: '0', 'Minimum capacity (ACU)': '0' }
    for (const [label, value] of Object.entries(fields)) await tab.field(label).fill(value)
    await tab.submit()
    await tab.completion('Create shop')
    assert.equal((await clusterOf(home, 'shop')).ServerlessV2ScalingConfiguration?.MinCapacity, 0)
    await sql(tab, 'CREATE TABLE notes (id int PRIMARY KEY)', 'Done.')
    await sql(tab, 'INSERT INTO notes VALUES (41)', '1 row changed')
  },
  async rewind(tab) {
    await pause(2000)
    const at = Math.floor(Date.now() / 1000)
    await pause(2000)
    await sql(tab, 'DELETE FROM notes', '1 row changed')
    await pause(2000)
    await act(tab, `clusters/shop/load?at=${at}`, 'Rewind to here', 'Rewind shop', { Type: 'shop' })
    await sql(tab, 'SELECT count(*) + 700 FROM notes', '701')
    await tab.visit('clusters/shop/backups')
    await tab.button(/^Undo/).click()
    await tab.field(/^Type/).fill('shop')
    await tab.submit()
    await tab.completion('Rewind shop')
    await sql(tab, 'SELECT count(*) + 700 FROM notes', '700')
  },
  async parameter(tab) {
    await tab.visit('clusters/shop/parameters')
    await tab.field('Filter parameters').fill(PARAMETER)
    await act(tab, 'clusters/shop/parameters', `Change ${PARAMETER}`, `Change ${PARAMETER}`, { Value: VALUE })
    await act(tab, 'clusters/shop', 'Reboot shop-1', 'Reboot shop-1')
    await sql(tab, values.engine === 'MySQL' ? `SELECT @@${PARAMETER}` : `SHOW ${PARAMETER}`, /^77$/)
  },
  async modify(tab, home) {
    await act(tab, 'clusters/shop', 'Modify', 'Modify shop', { 'Backup retention': '3' })
    assert.equal((await clusterOf(home, 'shop')).BackupRetentionPeriod, 3)
  },
  async readers(tab, home) {
    await act(tab, 'clusters/shop', 'Add reader', 'Add shop-2')
    await act(tab, 'clusters/shop', 'Modify shop-2', 'Modify shop-2', { 'Promotion tier': '7' })
    assert.equal((await clusterOf(home, 'shop')).DBClusterMembers?.[1]?.PromotionTier, 7)
    await act(tab, 'clusters/shop', 'Delete shop-2', 'Delete shop-2', { Type: 'shop-2' })
    assert.equal((await clusterOf(home, 'shop')).DBClusterMembers?.length, 1)
  },
  async snapshot(tab, home) {
    await act(tab, 'clusters/shop/backups', 'New snapshot', 'Snapshot of shop', { Name: 'monday' })
    await act(tab, 'clusters/shop/backups', 'Restore monday', 'Restore as second', { Name: 'second' })
    assert.equal((await home.writer('second')).state, 'available')
  },
  async proxy(tab, home) {
    await succeeds(home, 'proxy', 'create', 'shop')
    await queryUrl(await proxyUrl(home, 'shop'), 'SELECT 1')
    await tab.visit('clusters/shop/proxies')
    await tab.sees('shop-split.endpoint.proxy-', tab.part('Endpoints of shop'))
    await tab.sees(/^available$/, tab.part('Targets of shop'))
    await tab.button('Delete proxy shop').click()
    await tab.field(/^Type/).fill('shop')
    await tab.submit()
    await tab.sees('The cluster has no proxy')
    assert.deepEqual((await home.status()).pools, [])
  },
  async forwarding(tab, home) {
    await tab.visit('clusters/shop')
    await tab.button('Modify').click()
    await tab.field('Local write forwarding').check()
    await tab.submit()
    await tab.completion('Modify shop')
    await tab.sees(/^enabled$/)
    assert.equal((await clusterOf(home, 'shop')).LocalWriteForwardingStatus, 'enabled')
  },
  async stop(tab, home) {
    await act(tab, 'clusters/shop', 'Stop', 'Stop shop')
    assert.equal((await clusterOf(home, 'shop')).Status, 'stopped')
    await act(tab, 'clusters/shop', 'Start', 'Start shop')
    assert.equal((await clusterOf(home, 'shop')).Status, 'available')
  },
  async delete(tab, home) {
    await act(tab, 'clusters/second', 'Delete', 'Delete second', { Type: 'second' })
    await act(tab, 'backups', 'Delete monday', 'Delete monday', { Type: 'monday' })
    const { DBClusterSnapshots = [] } = await home.api((rds) =>
      rds.describeDBClusterSnapshots({ SnapshotType: 'manual' }),
    )
    assert.deepEqual(
      DBClusterSnapshots.map((each) => each.DBClusterSnapshotIdentifier),
      ['second-final'],
    )
  },
  async pause(tab, home) {
    await tab.visit('clusters/shop')
    await tab.sees('of 2 ACU')
    await until('it pauses', async () => (await home.borealis('cluster', 'pause', 'shop')).status === 0, 90_000)
    for (const page of ['load', 'sql', 'proxies', 'backups', 'events', 'logs', 'parameters', 'overview']) {
      await tab.visit(`clusters/shop/${page}`)
      await pause(1000)
    }
    await tab.sees('The cluster is paused')
    assert.equal((await home.writer('shop')).state, 'paused')
  },
  resume: (tab) => sql(tab, 'SELECT count(*) + 42 FROM notes', '42'),
}

it(`the console carries out its actions with ${values.engine}`, { skip: await chromiumProblem() }, async (t) => {
  await using home = await RegionHome.make(['--no-demo', '--copies', '1'])
  await home.up()
  await using browser = await launchChromium()
  const [link = ''] = /^http\S+/m.exec((await home.borealis('console')).output) ?? []
  const tab = await ConsoleTab.open(browser, link)
  for (const [name, play] of Object.entries(SCENES)) {
    await t.test(name, () => play(tab, home))
    if (values.folder !== undefined) await tab.page.screenshot({ path: join(values.folder, `action-${name}.png`) })
    await tab.page.keyboard.press('Escape')
  }
  await tab.close()
})
