// e2e: release, alone
/** A global cluster with automatic failover through local failures, its lag limit, manual role changes and waivers. */

import assert from 'node:assert/strict'
import { after, before, describe, it, type TestContext } from 'node:test'
import { WITNESS, WitnessedDatabase } from '../../robustness/topologies/witnessed-database.ts'
import { launchChromium } from '../../support/console/chromium.ts'
import { ConsoleTab } from '../../support/console/console-tab.ts'
import { GLOBAL, PATIENCE_MS, POSTGRES, type Side } from '../../support/global/global-database.ts'
import { succeeds } from '../../support/global/paired-regions.ts'
import { until } from '../../support/harness/waiting.ts'
import { clusterEvents } from '../../support/region/cluster-events.ts'

async function refuses({ home }: Side, command: string, options: string, message: RegExp): Promise<void> {
  const { status, output } = await home.borealis('global', command, GLOBAL, ...options.split(' '))
  assert.notEqual(status, 0, output)
  assert.match(output, message)
}

const untilFenced = ({ home, cluster }: Side) =>
  until('the writer has ended', async () => (await home.writer(cluster)).enginePid === null, PATIENCE_MS)

describe('a global cluster with a witness', () => {
  let shared: WitnessedDatabase
  let isIntact = true
  before(async () => {
    shared = await WitnessedDatabase.create(POSTGRES)
    await shared.regions.explaining(() => shared.start())
  })
  after(() => shared?.[Symbol.asyncDispose]())
  /** Each test continues with the state of the previous one. */
  const test = (title: string, body: (world: WitnessedDatabase, context: TestContext) => Promise<void>) =>
    void it(title, async (context) => {
      if (!isIntact) return context.skip('an earlier test has failed')
      isIntact = false
      await shared.regions.explaining(() => body(shared, context))
      isIntact = true
    })

  test('shows its settings in the status and the console', async (world) => {
    const { primary, secondary } = world.database
    await refuses(primary, 'modify', '--lease 5s', /from 10 to 120/)
    await refuses(primary, 'modify', '--waive-lease', /needs --no-auto-failover/)
    await succeeds(secondary.home, 'global', 'modify', GLOBAL, '--max-lag', '10s')
    const list = await succeeds(primary.home, 'global', 'list')
    assert.match(list, /automatic failover is \w+ \(witness local-3, lease 20 s, lag limit 10 s\)/)
    assert.doesNotMatch(list, /go on accepting writes/)
    await using browser = await launchChromium()
    const tab = await ConsoleTab.open(browser, /http\S+/.exec(await succeeds(primary.home, 'console'))![0])
    await tab.sees('Create cluster')
    await tab.visit(`clusters/${primary.cluster}`)
    await tab.sees('witness local-3')
    assert.deepEqual(await tab.findings(), [])
  })

  test('keeps its primary through a local failover', async (world) => {
    const { home, cluster } = world.database.primary
    await succeeds(home, 'instance', 'create', cluster, 'second')
    process.kill((await home.writer(cluster)).pid!, 'SIGKILL')
    await until('the reader is promoted', async () => (await home.writer(cluster)).name === 'second', PATIENCE_MS)
    await world.assertIntact()
  })

  test('asks for a decision beyond the lag limit, and resumes the same writer when the primary returns', async (world, context) => {
    const { regions, database } = world
    const { primary, secondary } = database
    await world.modify('--max-lag', '10s')
    const before = await primary.home.writer(primary.cluster)
    await world.assertUndisturbed(
      async () => void regions.separate(world.regionOf('primary'), world.regionOf('secondary')),
    )
    regions.isolate(world.regionOf('primary'), 'silent')
    const event = async () => (await clusterEvents(secondary.home, secondary.cluster, 'globalFailoverUndecided'))[0]
    assert.match(await until('the event', event, PATIENCE_MS), /the limit is 10 s/)
    await untilFenced(primary)
    assert.match(await succeeds(primary.home, 'status'), /primary lease/)
    regions.heal()
    const healedAtMs = Date.now()
    await world.loadOn().commits(1)
    context.diagnostic(`writes after ${Date.now() - healedAtMs} ms`)
    await world.assertIntact()
    const { name, run } = await primary.home.writer(primary.cluster)
    assert.deepEqual([name, run], [before.name, before.run + 1])
  })

  test('takes the lease in a switchover, and in a failover from a running primary', async (world) => {
    for (const command of [['switchover'], ['failover', '--allow-data-loss']]) {
      await world.untilProtected()
      await succeeds(world.database.secondary.home, 'global', ...command, GLOBAL)
      await world.untilTakenOver()
      const unshipped = await world.untilRejoined()
      if (command[0] === 'switchover') assert.equal(unshipped, 0)
      await world.assertIntact()
    }
  })

  test('needs a waiver to fail over in the last region', async (world) => {
    const { primary, secondary } = world.database
    await world.untilProtected()
    for (const role of ['primary', 'secondary'] as const) world.regions.isolate(world.regionOf(role), 'refusing')
    await refuses(secondary, 'failover', '--allow-data-loss', /--waive-lease/)
    await untilFenced(primary)
    await succeeds(secondary.home, 'global', 'failover', GLOBAL, '--allow-data-loss', '--waive-lease')
    await world.untilTakenOver()
    world.regions.heal()
    await world.untilRejoined()
    await world.assertIntact()
    assert.deepEqual((await world.database.describe(primary)).TagList, [])
    await world.modify('--witness', WITNESS, '--auto-failover')
  })

  test('keeps the lease while it is paused', async (world) => {
    const { home, cluster } = world.database.primary
    world.clientsConnect = false
    await succeeds(home, 'cluster', 'modify', cluster, '--min-capacity', '0', '--max-capacity', '1')
    await succeeds(home, 'instance', 'modify', `${cluster}-1`, '--class', 'db.serverless')
    await until('it pauses', async () => (await home.borealis('cluster', 'pause', cluster)).status === 0, PATIENCE_MS)
    await world.outlastLease()
    world.clientsConnect = true
    await world.assertIntact()
  })

  test('needs a waiver to write in the last region, also after a resume', async (world) => {
    const { primary } = world.database
    await world.untilProtected()
    for (const role of ['primary', 'secondary'] as const) world.regions.isolate(world.regionOf(role), 'refusing')
    await untilFenced(primary)
    await refuses(primary, 'modify', '--no-auto-failover', /--waive-lease/)
    await world.modify('--no-auto-failover', '--waive-lease')
    await world.assertIntact()
    world.regions.heal()
    await world.database.untilConnected()
    await world.modify('--witness', WITNESS, '--auto-failover')
  })

  test('keeps its writer through a restart of the region process', (world) =>
    world.assertUndisturbed(async () => {
      world.regions.kill(world.regionOf('primary'))
      await world.regions.up(world.regionOf('primary'))
    }))

  test('needs no other region once it is turned off', (world) =>
    world.assertUndisturbed(async () => {
      assert.match(await world.modify('--no-auto-failover'), /automatic failover is off/)
      world.regions.isolate(world.regionOf('primary'), 'silent')
    }))
})
