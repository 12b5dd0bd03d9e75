// e2e: if-time, alone
/** A secondary cluster in a region of three hosts, whose primary is on a fourth machine. */
import assert from 'node:assert/strict'
import { before, describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { isComplete, type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, suiteHosts } from '../../support/hosts/loaded-hosts.ts'

describe('a secondary in a region of several hosts', { skip: await hostsProblem() }, async () => {
  const region = await suiteHosts(4)
  /** A host of the secondary's region that runs. */
  let member: RegionHost
  const other = () => region.host(4)
  before(async () => {
    member = region.host(1)
    other().home.environment.BOREALIS_REGION = 'local-2'
    await Promise.all([member.up('--no-demo'), other().up('--readers', '0', '--copies', '1')])
    await region.grow(region.hosts.slice(1, 3)).catch((error: Error) => assert.fail(`${error}\n${region.logs()}`))
    const token = await member.borealis('region', 'invite')
    await other().borealis('region', 'join', token, '--address', other().machine.address)
    await other().borealis('global', 'create', 'world', 'demo')
    await member.borealis('global', 'add', 'world', 'standby')
  })

  const ask = (host: RegionHost, cluster: string, sql: string, expected: RegExp) =>
    until(
      sql,
      async () => expected.test(await host.borealis('psql', cluster, '-Atc', sql).catch(String)),
      SETTLE_MS_MAX,
    )

  /** Writes a table in one cluster, and waits until the other one shows it. */
  async function untilShipped(table: string, from: [RegionHost, string], to: [RegionHost, string]): Promise<void> {
    await ask(...from, `CREATE TABLE IF NOT EXISTS ${table} AS SELECT 'arrived' AS word`, /^(SELECT|CREATE)/)
    await ask(...to, `SELECT word FROM ${table}`, /^arrived$/)
  }

  it('becomes the primary, and a secondary again', async () => {
    await untilShipped('first', [other(), 'demo'], [member, 'standby'])
    await member.borealis('global', 'switchover', 'world')
    await untilShipped('switched', [member, 'standby'], [other(), 'demo'])
    await member.borealis('global', 'switchover', 'world')
    await untilShipped('returned', [other(), 'demo'], [member, 'standby'])
  })

  it('continues on the next active manager, without a new copy', async () => {
    const { machines, clusters } = await member.statusWhen('the region is complete', isComplete)
    const lost = region.host(machines.find(({ manager }) => manager === 'active')?.name)
    await lost.machine.powerOff()
    member = region.others(lost, other())[0] ?? assert.fail()
    await untilShipped('taken_over', [other(), 'demo'], [member, 'standby'])
    assert.equal((await member.home.status()).clusters[0]?.volume.id, clusters[0]?.volume.id)
  })
})
