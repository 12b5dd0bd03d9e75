// e2e: release, alone
/** The three hosts of each release must start with the current code, although their certificates have expired. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startLedger } from '../../support/hosts/hosts-ledger.ts'
import { isComplete } from '../../support/hosts/hosts-region.ts'
import { hostsProblem, logOnFailure, writerOf } from '../../support/hosts/loaded-hosts.ts'
import { releasesOf, unpack } from '../../support/released-homes/archive.ts'
import { createThreeHosts, homesOf, start } from '../../support/released-homes/three-hosts.ts'

const skip = await hostsProblem()

for (const release of releasesOf('three-hosts'))
  it(`three hosts of ${release} start with their data, and survive the loss of one`, { skip }, async (t) => {
    await using region = await createThreeHosts()
    unpack('three-hosts', release, homesOf(region))
    logOnFailure(t, region)
    await Promise.all(region.hosts.map(start))
    const status = await region.host(1).statusWhen('the region is complete', isComplete)
    assert.deepEqual([status.machines.length, status.instances.length, status.storageNodes.length], [3, 2, 6])
    const lost = region.host(writerOf(status, 'shop').machine)
    const [survivor = assert.fail()] = region.others(lost)
    const ledger = await startLedger(survivor, 'shop')
    await survivor.borealis('volume', 'check', 'shop')

    await lost.machine.powerOff()
    await survivor.statusWhen('the writer is elsewhere', (now) => writerOf(now, 'shop').machine !== lost.machine.name)
    await ledger.progress(survivor)
    await ledger.check(survivor)
    assert.equal(await survivor.borealis('psql', 'shop', '-Atc', 'SELECT count(*), sum(id) FROM ledger'), '1000|500500')
  })
