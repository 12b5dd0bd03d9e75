// e2e: release, alone
/** Changes that need all copies, or an end of all instances, while one of three hosts is off. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { availableVersions } from '../../../src/engine/postgres/versions/versions.ts'
import { installed } from '../../support/engines/postgres-instance.ts'
import { until } from '../../support/harness/waiting.ts'
import { SETTLE_MS_MAX } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, LoadedHosts } from '../../support/hosts/loaded-hosts.ts'

const UPGRADE_TO = availableVersions().findLast(({ packages }) => packages.from === 'debian')!.name

describe('a silent host', { skip: await hostsProblem() }, () => {
  const hosts = new LoadedHosts(3, [])
  const borealis = (...args: string[]) => hosts.region.host(1).borealis(...args)

  it('does not delay the deletion of a cluster with a clone', async () => {
    await hosts.grow(3)
    await borealis('cluster', 'create', 'source', '--zone', 'a')
    await borealis('psql', 'source', '-c', 'CREATE TABLE kept AS SELECT 7 AS id')
    await borealis('cluster', 'branch', 'source', 'clone', '--zone', 'a')
    await hosts.region.host(3).machine.powerOff()
    await borealis('cluster', 'delete', 'source')
    assert.doesNotMatch(await borealis('cluster', 'list'), /^source/m)
    assert.match(await borealis('fault', 'heal'), /healed, except for c3, c4/)
  })

  it('does not prevent an upgrade to another major version', async () => {
    // Hosts cannot download anything.
    await installed(UPGRADE_TO)
    await borealis('cluster', 'modify', 'demo', '--engine-version', UPGRADE_TO, '--allow-major-version-upgrade')
    assert.equal(parseInt(await borealis('psql', 'demo', '-Atc', 'SHOW server_version'), 10), parseInt(UPGRADE_TO, 10))
    await hosts.ledger.progress(hosts.region.host(2))
  })

  it('lets the clone copy its data when it is back', async () => {
    const third = hosts.region.host(3)
    await third.machine.powerOn()
    await third.up()
    await hosts.recovers()
    const isDeleted = () => /was deleted, as its clones/.test(hosts.region.host(1).home.logs())
    await until('the released volume is deleted', isDeleted, SETTLE_MS_MAX)
    assert.equal(await borealis('psql', 'clone', '-Atc', 'TABLE kept'), '7')
    await borealis('volume', 'check', 'clone')
  })
})
