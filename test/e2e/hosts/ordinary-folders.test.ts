// e2e: if-time, alone
/** A region whose databases are in ordinary folders grows to three hosts. They stay on the first one. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import type { RegionStatus } from '../../../src/region/status/region-status.ts'
import { HostsRegion } from '../../support/hosts/hosts-region.ts'
import { logOnFailure } from '../../support/hosts/loaded-hosts.ts'
import { networkProblem } from '../../support/hosts/network.ts'

const managerOf = ({ machines }: RegionStatus) => machines.find(({ manager }) => manager === 'active')?.name

it('databases in ordinary folders are used and deleted from other hosts', {
  skip: await networkProblem(),
}, async (t) => {
  await using region = await HostsRegion.create(3)
  const [first, second, third] = [region.host(1), region.host(2), region.host(3)]
  const databases = join(first.home.root, 'databases')
  logOnFailure(t, region)
  mkdirSync(databases, { mode: 0o711 })
  await first.up()
  await first.borealis('psql', 'demo', '-c', 'CREATE TABLE kept AS SELECT 7 AS id')
  const token = await first.borealis('host', 'invite', '--address', first.machine.address)
  assert.match(await second.join(token), /databases are in ordinary directories/)
  await third.join(token)

  await first.borealis('down')
  await third.statusWhen('another manager is active', (status) => managerOf(status) !== 'host-1')
  await assert.rejects(third.borealis('host', 'remove', 'host-1'), /ordinary directories/)
  await first.up()
  const { instances } = await third.statusWhen('it runs', (status) => status.instances[0]?.state === 'available')
  assert.equal(instances[0]?.machine, 'host-1')
  assert.equal(await third.borealis('psql', 'demo', '-Atc', 'TABLE kept'), '7')

  assert.equal(readdirSync(databases).length, 1)
  await third.borealis('cluster', 'delete', 'demo')
  assert.deepEqual(readdirSync(databases), [])
  await assert.rejects(third.borealis('host', 'drain', 'host-1'), /ordinary directories/)
})
