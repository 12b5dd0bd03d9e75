// e2e: release, alone
/** A DSQL cluster with one peer in a region of three hosts. The other peer and the witness are on a machine each. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { ENGINE_MAJOR } from '../../../src/records/clusters/dsql-records.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import {
  HostsRegion,
  isComplete,
  type RegionHost,
  SETTLE_MS_MAX,
  THIS_CHECKOUT,
} from '../../support/hosts/hosts-region.ts'
import { hostsProblem, logOnFailure, suiteHosts } from '../../support/hosts/loaded-hosts.ts'
import { checkOut, historyProblem } from '../../support/released-homes/released-code.ts'

const RELEASE = '747564c3'
const skip = await hostsProblem()

async function startRegions(machines: HostsRegion): Promise<void> {
  await installed(ENGINE_MAJOR)
  const regions = [machines.host(1), machines.host(4), machines.host(5)] as const
  for (const [index, { home }] of regions.entries()) home.environment.BOREALIS_REGION = `local-${index + 1}`
  for (const { home } of machines.hosts) home.environment.BOREALIS_DSQL_JOURNAL_MIB = '1'
  await Promise.all(regions.map((each, index) => each.up('--no-demo', ...(index === 0 ? [] : ['--copies', '1']))))
  for (const [index, inviting] of regions.entries())
    for (const joining of regions.slice(index + 1)) {
      const token = await inviting.borealis('region', 'invite', '--address', inviting.machine.address)
      await joining.borealis('region', 'join', token, '--address', joining.machine.address)
    }
  await machines.grow([machines.host(2), machines.host(3)])
}

const ask = (host: RegionHost, sql: string, expected: RegExp) =>
  until(
    `${sql} on ${host.machine.name}`,
    async () => expected.test(await host.borealis('dsql', 'psql', 'shop', '-Atc', sql).catch(String)),
    SETTLE_MS_MAX,
  )

/** Writes a row in each region, and reads all in both. */
async function writeInBoth(east: RegionHost, west: RegionHost, round: number): Promise<void> {
  for (const [index, host] of [east, west].entries())
    await ask(host, `INSERT INTO numbers VALUES (${2 * round - index}) ON CONFLICT DO NOTHING`, /^INSERT/)
  for (const host of [east, west])
    assert.equal(await host.borealis('dsql', 'psql', 'shop', '-Atc', 'SELECT count(*) FROM numbers'), `${2 * round}`)
}

async function createPeers(east: RegionHost, west: RegionHost): Promise<void> {
  const create = async (host: RegionHost, ...more: readonly string[]): Promise<string> =>
    /arn:\S+/.exec(await host.borealis('dsql', 'create', 'shop', '--witness', 'local-3', ...more))?.[0] ?? ''
  await east.borealis('dsql', 'peer', 'shop', await create(west, '--peer', await create(east)))
  await ask(east, 'CREATE TABLE IF NOT EXISTS numbers (id int PRIMARY KEY)', /CREATE TABLE/)
}

describe('a DSQL cluster in two regions, one of which has several hosts', { skip }, async () => {
  const machines = await suiteHosts(5)
  const west = () => machines.host(4)

  before(async () => {
    await startRegions(machines)
  })

  it('accepts writes in both regions', async () => {
    await createPeers(machines.host(1), west())
    await writeInBoth(machines.host(1), west(), 1)
  })

  it('reseeds the region with several hosts', async () => {
    const east = machines.host(1)
    const volumeOf = async () => (await east.home.status()).dsqlClusters?.[0]?.base?.volume
    const outdated = await volumeOf()
    await machines.network.cut(west().machine, machines.host(5).machine)
    await ask(west(), 'CREATE TABLE IF NOT EXISTS bulk (content text)', /CREATE TABLE/)
    const missed = Number((await west().home.status()).dsqlClusters?.[0]?.multiRegion?.copy?.position)
    for (let i = 0; i < 4; i++) await ask(west(), `INSERT INTO bulk VALUES (repeat('x', 800000))`, /^INSERT/)
    await west().statusWhen('the journal is trimmed', ({ dsqlClusters }) => {
      const { position, entries } = dsqlClusters?.[0]?.multiRegion?.copy ?? {}
      return Number(position) - Number(entries) > missed
    })
    await machines.network.heal()
    await writeInBoth(east, west(), 2)
    assert.notEqual(await volumeOf(), outdated)
  })

  it('goes on with the next active manager', async () => {
    const status = await machines.host(1).home.status()
    const lost = machines.host(status.machines.find(({ manager }) => manager === 'active')?.name)
    await lost.machine.powerOff()
    await writeInBoth(machines.others(lost)[0] ?? assert.fail(), west(), 3)
  })
})

it(`such a cluster of ${RELEASE} keeps its rows in a rolling upgrade`, {
  skip: skip || historyProblem(RELEASE),
}, async (t) => {
  using released = checkOut(RELEASE)
  await using machines = await HostsRegion.create(5)
  for (const host of machines.hosts) host.checkout = released.path
  const [east, west, witness] = [machines.host(1), machines.host(4), machines.host(5)]
  logOnFailure(t, machines)
  await startRegions(machines)
  await createPeers(east, west)
  await writeInBoth(east, west, 1)
  const status = await east.home.status()
  const manager = machines.host(status.machines.find((each) => each.manager === 'active')?.name)
  const standbys = machines.others(manager, west, witness)
  for (const host of [...standbys, manager, west, witness]) {
    if (host === manager) await writeInBoth(east, west, 2)
    await host.borealis('down')
    host.checkout = THIS_CHECKOUT
    await host.up('--no-demo')
    await east.statusWhen(`${host.machine.name} is back`, isComplete)
  }
  await writeInBoth(east, west, 3)
  await witness.statusWhen('the witness has deleted its readable copy', (now) => !now.dsqlWitnesses?.length)
})
