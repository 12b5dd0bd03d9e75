/** The history of Performance Insights survives the loss of the instance's host, which is also the active manager. */

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { LoadReport } from '../../../src/region/status/load-report.ts'
import { pause, until } from '../../support/harness/waiting.ts'
import { type RegionHost, SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import type { HostsWorkload } from '../topologies/three-hosts.ts'

/** The documented limit of what is lost. */
const LOST_MS_MAX = 60_000

export const insights: HostsWorkload = (topology) => {
  const [first, , third] = topology.hosts
  const hasSleep = async (host: RegionHost): Promise<boolean> => {
    const text = await host.borealis('top', 'shop-1', '--last', '30m', '--json').catch(() => '{}')
    const { statements = [] } = JSON.parse(text) as Partial<LoadReport>
    return statements.some((each) => each.text === 'SELECT pg_sleep($1)') || pause(1000).then(() => false)
  }
  return {
    async start() {
      await first.borealis('cluster', 'create', 'shop')
      await first.borealis('cluster', 'modify', 'shop', '--insights')
    },
    async grown() {
      assert.equal((await first.home.writer('shop')).machine, `${first}`)
      const isSampled = () => third.borealis('psql', 'shop', '-c', 'SELECT pg_sleep(3)').then(() => hasSleep(third))
      await until('it is sampled', isSampled, SETTLE_MS_MAX)
      await pause(LOST_MS_MAX)
      assert.ok(topology.othersThan(first).some(({ home }) => existsSync(join(home.root, 'insights'))))
    },
    async across(inject) {
      const { lost } = await inject()
      const other = topology.othersThan(lost)[0]!
      await until('a copy responds', () => hasSleep(other), SETTLE_MS_MAX)
      await other.statusWhen('the instance runs', ({ instances }) =>
        instances.some(
          ({ name, machine, state }) => name === 'shop-1' && machine !== `${lost}` && state === 'available',
        ),
      )
      await until('its host has the history', () => hasSleep(other), SETTLE_MS_MAX)
    },
  }
}
