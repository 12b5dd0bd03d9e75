// e2e: always
/** The loss of a zone, and of one more node: reads, writes and recovery. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { Random } from '../../../sim/random.ts'
import { blockNumber } from '../../../src/protocol/lsn.ts'
import { printedSeed } from '../../support/harness/waiting.ts'
import { LedgerWriter } from '../../support/storage/ledger.ts'
import { checkBlocks, checkLedger } from '../../support/storage/ledger-check.ts'
import { LedgerFollower } from '../../support/storage/ledger-follower.ts'
import { writtenBy } from '../../support/storage/ledger-image.ts'
import { startLedgerVolume } from '../../support/storage/ledger-volume.ts'
import type { FleetProcess } from '../../support/storage/process-fleet.ts'

describe('the loss of a zone', async () => {
  const random = new Random(printedSeed('zones'))
  const zone = random.pick(['a', 'b', 'c'])
  const { fleet, client, volume, ledger } = await startLedgerVolume(random, 'nodes')
  let writer: LedgerWriter
  let follower: LedgerFollower
  let lost: FleetProcess[] = []
  let extra: FleetProcess

  before(async () => {
    writer = new LedgerWriter(ledger, fleet.registryPath, volume)
    await writer.opened()
    await writer.progress()
    follower = new LedgerFollower(client, volume, ledger)
    lost = fleet.processes.filter((nodeProcess) => nodeProcess.zone === zone)
    extra = random.pick(fleet.processes.filter((nodeProcess) => nodeProcess.zone !== zone))
  })
  after(async () => {
    await follower?.stop()
    await fleet.stop()
  })

  /** Reads every block at the head and at an earlier LSN from the remaining nodes. */
  async function checkReads(): Promise<void> {
    const image = ledger.image()
    const past = random.pick(ledger.acknowledged)
    for (const at of [past.lsn, undefined]) {
      const view = await client.volumes.view(volume, at)
      ledger.advance(image, at === undefined ? writtenBy(await view.read(blockNumber(0))).number : past.number)
      await checkBlocks(view, image, at === undefined ? 'the head' : `LSN ${at}`)
      await view.close()
    }
  }

  it('does not stop writes if the zone is frozen', async () => {
    for (const nodeProcess of lost) nodeProcess.freeze()
    await writer.progress(200)
    await checkReads()
    for (const nodeProcess of lost) nodeProcess.thaw()
    await writer.progress()
  })

  it('does not stop writes if the zone is down', async () => {
    await Promise.all(lost.map((nodeProcess) => nodeProcess.kill()))
    const startedMs = performance.now()
    await writer.progress(1)
    console.log(`zone ${zone} down: the next acknowledgement after ${(performance.now() - startedMs).toFixed(0)} ms`)
    await writer.progress(200)
    await checkReads()
  })

  it('and one more node stops writes but not reads', async () => {
    await extra.kill()
    await writer.untilBlocked()
    await checkReads()
  })

  it('and one more node stops writes only until one of the three returns', async () => {
    await random.pick([...lost, extra]).start()
    await writer.progress(200)
  })

  it('loses and tears nothing, on any copy', async () => {
    await fleet.startAll()
    await writer.progress()
    await follower.stop()
    await writer.stop()
    assert.deepEqual(follower.problems, [])
    assert(follower.points > 20, `the view was only checked at ${follower.points} read points`)
    await checkLedger(client, volume, ledger, random)
    fleet.checkThatNoneStopped()
  })
})
