// e2e: 180 s, release, alone
/** A global cluster whose primary is in a region of three hosts, and whose secondary is on a fourth machine. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../../support/harness/waiting.ts'
import { SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts } from '../../support/hosts/loaded-hosts.ts'

describe('a region of several hosts with a paired region', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(4, ['--readers', '0'])
  const west = () => hosts.region.host(4)

  /** Waits until the other region's instance shows a row that is written now. */
  async function untilShipped(table: string): Promise<void> {
    const [east = assert.fail()] = hosts.members
    const ask = (host = east, cluster: string, sql: string, expected: RegExp) =>
      until(
        sql,
        async () => expected.test(await host.borealis('psql', cluster, '-Atc', sql).catch(String)),
        SETTLE_MS_MAX,
      )
    await ask(east, 'demo', `CREATE TABLE IF NOT EXISTS ${table} AS SELECT 'arrived' AS word`, /^(SELECT|CREATE)/)
    await ask(west(), 'standby', `SELECT word FROM ${table}`, /^arrived$/)
  }

  it('stays paired while it grows from a single host', async () => {
    const first = hosts.region.host(1)
    west().home.environment.BOREALIS_REGION = 'local-2'
    await west().up('--no-demo', '--copies', '1')
    const token = await first.borealis('region', 'invite', '--address', first.machine.address)
    await west().borealis('region', 'join', token, '--address', west().machine.address)
    await first.borealis('global', 'create', 'world', 'demo')
    await west().borealis('global', 'add', 'world', 'standby')
    await hosts.grow(3)
    const knowsAll = async () =>
      /connected.*10\.66\.0\.1:.*10\.66\.0\.2:.*10\.66\.0\.3:/.test(await west().borealis('region', 'list'))
    await until('the other region knows all managers', knowsAll, SETTLE_MS_MAX)
    await untilShipped('grown')
  })

  it('takes the writer back in a failover, whose clients only see errors that they retry', async () => {
    const east = hosts.region.host(1)
    await east.borealis('global', 'switchover', 'world')
    await east.borealis('global', 'failover', 'world', '--allow-data-loss')
    await hosts.recovers()
    await untilShipped('failed_over')
  })

  it('ships from the next active manager, without a new copy', async () => {
    const { machines } = await hosts.complete()
    const lost = hosts.region.host(machines.find(({ manager }) => manager === 'active')?.name)
    const volumeOf = async () => (await west().home.status()).clusters[0]?.volume.id
    const volume = await volumeOf()
    await lost.machine.powerOff()
    await hosts.survives(lost)
    hosts.members = hosts.othersThan(lost)
    await untilShipped('taken_over')
    assert.equal(await volumeOf(), volume)
  })
})
