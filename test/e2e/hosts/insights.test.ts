// e2e: if-time, alone
/** The history of Performance Insights survives the loss of the instance's host, which is also the active manager. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { LoadReport } from '../../../src/region/status/load-report.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { HostsRegion, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem } from '../../support/hosts/loaded-hosts.ts'

/** The documented limit of what is lost. */
const LOST_MS_MAX = 60_000

describe('Performance Insights on several hosts', { skip: await hostsProblem() }, () => {
  it('keeps the history when the host of the instance is lost', async () => {
    await using region = await HostsRegion.create(3)
    await region.host(1).up('--no-demo')
    await region.grow()
    await region.host(1).borealis('cluster', 'create', 'shop')
    await region.host(1).borealis('cluster', 'modify', 'shop', '--insights')
    const { instances } = await region.host(1).statusWhen('it runs', (status) => status.instances.length > 0)
    const own = region.host(instances[0]?.machine)
    const [other = own] = region.others(own)
    const statements = async (): Promise<string[]> => {
      const text = await other.borealis('top', 'shop-1', '--last', '30m', '--json').catch(() => '{}')
      return (JSON.parse(text) as Partial<LoadReport>).statements?.map((each) => each.text) ?? []
    }
    const hasSleep = async (): Promise<boolean> => (await statements()).includes('SELECT pg_sleep($1)')
    await until(
      'it is sampled',
      () => other.borealis('psql', 'shop', '-c', 'SELECT pg_sleep(3)').then(hasSleep),
      SETTLE_MS_MAX,
    )
    await pause(LOST_MS_MAX)
    assert.ok(region.others(own).some(({ home }) => existsSync(join(home.root, 'insights'))))

    await own.machine.powerOff()
    await until('a copy answers', hasSleep, SETTLE_MS_MAX)
    const isMoved = ({ machine, state }: (typeof instances)[number]) =>
      machine !== instances[0]?.machine && state === 'available'
    await other.statusWhen('the instance has moved', (status) => status.instances.some(isMoved))
    await until('its new host has the history', hasSleep, SETTLE_MS_MAX)
  })
})
