import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../../../test/support/harness/waiting.ts'
import { put, writeDurably } from '../../../test/support/storage/blocks.ts'
import { LocalFleet, SMALL } from '../../../test/support/storage/local-fleet.ts'
import { openVolume } from '../../instance/files/volume-files.ts'
import { createUpgradeBranch, discardUpgradeBranch, retireUpgradedVolume } from './upgrade-branch.ts'

/** Creates the branch of an upgrade. A former writer opens the earlier volume afterwards. */
async function openLate(fleet: LocalFleet) {
  const { volumes } = fleet.client()
  const [volume, branch] = [await volumes.create(SMALL), volumes.newId()]
  await writeDurably(await volumes.open(volume), put(1, 1))
  for (const _ of ['interrupted', 'repeated']) await createUpgradeBranch(volumes, volume, branch)
  let checks = 0
  const late = openVolume(fleet.client(), volume, {}, () => ++checks > 0)
  const waiting = until('it waits', () => checks > 0)
  await Promise.race([waiting, late.then(() => assert.fail('the former writer can commit'))])
  return { volumes, volume, branch, late }
}

describe('a writer that opens a volume during its upgrade', () => {
  it('never writes if the upgrade succeeds', async () => {
    using fleet = await LocalFleet.start({ isPaced: true })
    const { volumes, volume, late } = await openLate(fleet)
    await Promise.all([assert.rejects(late, { code: 'Fenced' }), retireUpgradedVolume(volumes, volume)])
  })

  it('continues if the upgrade fails', async () => {
    using fleet = await LocalFleet.start({ isPaced: true })
    const { volumes, volume, branch, late } = await openLate(fleet)
    for (const _ of ['interrupted', 'repeated']) await discardUpgradeBranch(volumes, volume, branch)
    await writeDurably(await late, put(1, 2))
    assert.deepEqual((await volumes.get(volume)).pins, [])
  })
})
